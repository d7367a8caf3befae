# The functions of rpm.sh for dnf 4 and 5.

include package-family packages rpm rpm-key rpm-repository rpm-versions

family=dnf

is_dnf5() {
    case $(readlink -f "$(command -v dnf)") in *dnf5) ;; *) return 1 ;; esac
}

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

# download_verified DIRECTORY VERB PACKAGE…: signatures must be checked here, because local files are installed without a check.
# dnf 5 skips it with --downloadonly. A test transaction checks each package as its repository asks, and runs no scriptlets.
download_verified() {
    local directory="$1" mode=--downloadonly
    shift
    if is_dnf5; then
        mode=--setopt=tsflags=test
    fi
    run_manager "$@" "$mode" --setopt=keepcache=1 "--setopt=destdir=$directory"
}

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

# dnf keeps the key for a repository's index in its cache, so a renewed key stays in use after the run.
accept_keys() {
    local keys
    # `prepare` may have written the sandbox in another directory
    keys=$(repository_option gpgkey "$run_sandbox/repos/kubernetes.repo" |
        sed "s#^file://.*/rpm/keys/key-#file://$run_sandbox/keys/key-#" | paste -s -d ,)
    run_manager ${keys:+"--setopt=*.gpgkey=$keys"} '--disablerepo=*' "--enablerepo=$(echo "$*" | tr ' ' ,)" makecache
}

# Excludes stay in effect, but a version lock still names the previous version.
holds_to_restore() {
    # shellcheck disable=SC2086 # a list of words
    printf '%s\n' $kubernetes_packages | filter_version_locked
}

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
