# The functions of system-packages.sh for apt, in a sandbox that has the system's own sources.
# TAKE is `security` or `all`. `run_sandbox` is the directory of the sandbox, and apt commands use it once `sandbox` is set to it.

include apt apt-sandbox apt-updates packages require-space

run_sandbox=$UPGRADE_CP_KEEP/updates
scratch=$run_sandbox

# refresh_lists TAKE: run `apt-get update` in the sandbox, and fail if a repository that is needed cannot be read.
refresh_lists() {
    copy_system_lists
    ln -sfn /etc/apt "$run_sandbox/sources" || fail_to_write "$run_sandbox"
    use_lists "$1"
    info "fetching the package index"
    apt_get update && return
    # For security updates, only the security repositories have to answer. awk exits with 1 at an error that names one of them or
    # has no URL, or at any error if TAKE is `all`. It skips apt's closing summary, `E: Some index files failed to download`.
    awk -v take="$1" '
        /^E: Some index files/ { next }
        /^(E: |W: .*GPG error)/ && (take == "all" || !/:\// || /-security[ \/]/) { exit 1 }
    ' "$manager_output" || fail "apt-get update failed" "$fix_repository"
    info "continuing without these repositories: they have no security updates"
}

# use_lists TAKE: make later apt commands use the downloaded lists, by setting `sandbox`. Also sets `install_arguments`, so that
# apt_install without packages installs the selected updates.
use_lists() {
    sandbox=$run_sandbox
    select_updates "$1" || fail_to_write "$scratch/preferences"
    install_arguments="$selection $upgrade_arguments"
}

# Download the updates that use_lists has selected. Fails if there is not enough free space to download or to install them.
download_updates() {
    local growth
    download_if_space 0 updates
    # `After this operation, 1,234 kB of additional disk space will be used.`
    growth=$(awk '/^After this operation, .* additional/ {
        gsub(",", "", $4)
        printf "%.0f", $4 * ($5 == "GB" ? 1e9 : $5 == "MB" ? 1e6 : 1e3)
    }' "$manager_output")
    # dpkg writes a new file before it deletes the old one
    require_free_space /usr $((${growth:-0} + (64 << 20))) "to install updates"
}

# install_updates LINES: install the downloaded updates. LINES has `update NAME OLD NEW` for each. The file `transaction` names
# the packages meanwhile, so that recover_transaction can repair them after an interruption.
install_updates() {
    local package new
    # Unpack broken packages again: apt considers a package installed if dpkg was interrupted while unpacking it. In the name of a
    # .deb, the colon after the epoch is written %3a.
    for package in $(broken_packages); do
        new=$(printf '%s\n' "$1" | sed -n "s/^update $package [^ ]* //p" | sed 's/:/%3a/')
        dpkg --force-confold --unpack "$run_sandbox/archives/${package}_${new}_"*.deb </dev/null ||
            fail "dpkg --unpack failed" "$fix_package_error"
    done
    printf '%s\n' "$1" | cut -d ' ' -f 2 | save_state transaction || exit 1
    apt_install --no-download || fail "apt-get upgrade failed" "$fix_package_error"
    rm -f "$UPGRADE_CP_KEEP/transaction"
}

# has_update NAME NEW: is this version of the package installed, or a newer one?
has_update() {
    dpkg --compare-versions "$(installed_revision "$1")" ge "$2"
}
