# The functions of rpm.sh for dnf 4 and 5.
# The opening comments of rpm.sh and packages.sh give their arguments. A REVISION is a package's VERSION-RELEASE.

include package-family packages rpm rpm-key rpm-repository rpm-versions

family=dnf

is_dnf5() {
    case $(readlink -f "$(command -v dnf)") in *dnf5) ;; *) return 1 ;; esac
}

# run_manager ARGUMENT…: run dnf with excludes and version locks disabled, in `sandbox` if that is set. Its output is saved in the
# file $manager_output.
run_manager() {
    # in dnf 5, disabling excludes also disables version locks
    is_dnf5 || set -- --disableplugin=versionlock "$@"
    [ -z "$sandbox" ] || set -- "--setopt=reposdir=$sandbox/repos" "--setopt=cachedir=$sandbox/cache" "$@"
    # shellcheck disable=SC2086 # words, or none
    retry_while_locked $time_limit dnf --assumeyes --setopt=exit_on_lock=1 --setopt=install_weak_deps=0 \
        '--setopt=disable_excludes=all,*' "$@"
}

refresh_index() {
    run_manager --refresh makecache
}

offered_revisions() {
    run_manager --quiet repoquery --queryformat 'offered %{version}-%{release}\n' "$1" >/dev/null || return 1
    sed -n 's/^offered //p' "$manager_output"
}

# download_verified DIRECTORY VERB PACKAGE…: download what `dnf VERB PACKAGE…` would install, and check the signatures. That must
# happen here, because local files are installed without a check. dnf 5 skips the check with --downloadonly, so it runs a test
# transaction instead, which checks each package as its repository asks, and runs no scriptlets.
download_verified() {
    local directory="$1" mode=--downloadonly
    shift
    if is_dnf5; then
        mode=--setopt=tsflags=test
    fi
    run_manager "$@" "$mode" --setopt=keepcache=1 "--setopt=destdir=$directory"
}

# download_to DIRECTORY PACKAGE=REVISION…: download upgrades and downgrades separately, because dnf has a command for each.
# shellcheck disable=SC2086 # lists of words
download_to() {
    local directory="$1" spec upgrades='' downgrades=''
    shift
    for spec; do
        if has_at_least "${spec%%=*}" "${spec#*=}"; then
            downgrades="$downgrades ${spec%%=*}-${spec#*=}"
        else
            upgrades="$upgrades ${spec%%=*}-${spec#*=}"
        fi
    done
    [ -z "$upgrades" ] || download_verified "$directory" install $upgrades || return
    [ -z "$downgrades" ] || download_verified "$directory" downgrade $downgrades
}

redownload_to() {
    download_verified "$1" reinstall "${2%%=*}-${2#*=}"
}

install_offline() {
    run_manager '--disablerepo=*' install "$@"
}

# accept_keys REPOSITORY…: refresh the index of these repositories with the keys that the sandbox uses. dnf keeps the key for a
# repository's index in its cache, so a renewed key stays in use after the run.
accept_keys() {
    local keys
    # `prepare` may have written the sandbox in another directory
    keys=$(repository_option gpgkey "$run_sandbox/repos/kubernetes.repo" |
        sed "s#^file://.*/rpm/keys/key-#file://$run_sandbox/keys/key-#" | paste -s -d ,)
    run_manager ${keys:+"--setopt=*.gpgkey=$keys"} '--disablerepo=*' "--enablerepo=$(echo "$*" | tr ' ' ,)" makecache
}

# Print the Kubernetes packages that have a version lock at their installed version. After an installation, such a lock still
# names the previous version. Excludes stay in effect, and need no restoring.
holds_to_restore() {
    # shellcheck disable=SC2086 # a list of words
    printf '%s\n' $kubernetes_packages | filter_version_locked
}

# reapply_holds PACKAGE…: rewrite each package's version lock to name the version that is installed now. A lock is a line
# `NAME-EPOCH:VERSION-RELEASE.*` in dnf 4, and a line `value = "VERSION-RELEASE"` in the TOML file of dnf 5.
reapply_holds() {
    local package current
    for package; do
        current=$(rpm -q --qf '%{EVR}' "$package") || continue
        if is_dnf5; then
            replace_file "$dnf5_locks" edit_dnf5_lock "$package" "s/\".*\"/\"$current\"/"
        else
            replace_file "$dnf4_locks" sed "s/^$package-[0-9]*:.*/$package-$(rpm -q --qf '%{EPOCHNUM}' "$package"):${current#*:}.*/"
        fi
        info "updated the version lock of $package to $current"
    done
}
