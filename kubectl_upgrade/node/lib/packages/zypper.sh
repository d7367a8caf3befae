# The functions of rpm.sh for zypper.
# The opening comment of rpm.sh gives their arguments.

include packages rpm rpm-key

family=zypper

# Print the system's zypp.conf, changed to name a lock file that does not exist. Our commands then ignore package locks, which
# stay in effect for everybody else.
zypp_configuration() {
    # the default of SUSE's file: a new kernel never replaces the running one
    sed '/^locksfile\.path/d' /etc/zypp/zypp.conf 2>/dev/null ||
        printf '%s\n' '[main]' 'multiversion = provides:multiversion(kernel)'
    echo "locksfile.path = $run_sandbox/no-locks"
}

run_manager() {
    { mkdir -p "$run_sandbox/none" && zypp_configuration >"$run_sandbox/zypp.conf"; } ||
        fail_to_write "$run_sandbox/zypp.conf"
    [ -z "$sandbox" ] || set -- --reposd-dir "$sandbox/repos" --cache-dir "$sandbox/cache" "$@"
    retry_while_locked run_zypper "$@"
}

# run_zypper ARGUMENT…: run zypper with that configuration. Exit codes 102, 103, 106 and 107 are informational, and count as
# success.
run_zypper() {
    local status=0
    # shellcheck disable=SC2086 # words, or none
    ZYPP_CONF=$run_sandbox/zypp.conf $time_limit zypper --non-interactive "$@" || status=$?
    case $status in 102 | 103 | 106 | 107) return 0 ;; *) return "$status" ;; esac
}

# Download the index of every repository in use. With --gpg-auto-import-keys, zypper trusts whichever key has signed an index. The
# Kubernetes sandbox does not get that trust, because the operator has not configured the repository of the new minor.
refresh_index() {
    if [ "$sandbox" = "$UPGRADE_CP_KEEP/rpm" ]; then
        import_chosen_keys
        run_manager refresh --force
    else
        run_manager --gpg-auto-import-keys refresh --force
    fi
}

offered_revisions() {
    run_manager --no-refresh --xmlout search --details --match-exact --type package "$1" >/dev/null || return 1
    sed -n '/repository="(System Packages)"/d; s/^<solvable .* edition="\([^"]*\)".*/\1/p' "$manager_output"
}

download_to() {
    local directory="$1"
    shift
    run_manager --no-refresh --pkg-cache-dir "$directory" install --download-only --no-recommends --oldpackage "$@"
}

redownload_to() {
    run_manager --pkg-cache-dir "$1" install --download-only --force "$2"
}

# install_offline FILE…: install these .rpm files without a signature check. They were verified when they were downloaded: by
# their own signature, or by that of the index. Clears `sandbox`, because no repository is used.
install_offline() {
    sandbox=
    run_manager --no-refresh --reposd-dir "$run_sandbox/none" --cache-dir "$run_sandbox/cache-of-none" \
        install --no-recommends --oldpackage --allow-unsigned-rpm "$@"
}

accept_keys() {
    run_manager refresh "$@"
}

# An installation leaves zypper's locks unchanged, so there is nothing to restore.
holds_to_restore() { :; }
reapply_holds() { :; }
