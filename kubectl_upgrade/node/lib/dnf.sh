# How rpm.sh does it with dnf 4 and 5.

include rpm-repository package-family packages rpm

# dnf 5 has no such plugin: its excludes and version locks go off together
case $(readlink -f "$(command -v dnf)") in
    *dnf5) no_versionlock= ;;
    *) no_versionlock=--disableplugin=versionlock ;;
esac

manager() {
    [ -z "$world" ] || set -- "--setopt=reposdir=$world/repos" "--setopt=cachedir=$world/cache" "$@"
    # shellcheck disable=SC2086 # words, or none
    patiently $limit dnf --assumeyes --setopt=exit_on_lock=1 --setopt=install_weak_deps=0 \
        '--setopt=disable_excludes=all,*' $no_versionlock "$@"
}

refresh() {
    manager --refresh makecache
}

offers() {
    manager --quiet repoquery --queryformat 'offered %{version}-%{release}\n' "$1" >/dev/null || return 1
    sed -n 's/^offered //p' "$output"
}

bring() {
    local folder="$1" verb these spec needed
    shift
    # what becomes older has a verb of its own
    for verb in install downgrade; do
        these=
        for spec; do
            needed=install
            ! is_newer "${spec%%=*}" "${spec#*=}" || needed=downgrade
            [ "$needed" != "$verb" ] || these="$these ${spec%%=*}-${spec#*=}"
        done
        # shellcheck disable=SC2086 # a list of words
        [ -z "$these" ] || manager "$verb" --downloadonly "--setopt=destdir=$folder" $these || return
    done
}

bring_installed() {
    manager reinstall --downloadonly "--setopt=destdir=$1" "${2%%=*}-${2#*=}"
}

install_files() {
    manager '--disablerepo=*' install "$@"
}

accept_source() {
    world=
    manager '--disablerepo=*' "--enablerepo=$(echo "$*" | tr ' ' ,)" makecache
}

# Excludes stay in force; a version lock keeps the version that was installed when it was made.
loosened_holds() {
    # shellcheck disable=SC2086 # a list of words
    printf '%s\n' $ours | version_locked
}

hold_again() {
    local package now
    for package in "$@"; do
        now=$(rpm -q --qf '%{EPOCHNUM}:%{VERSION}-%{RELEASE}' "$package") || continue
        sed -i "s/^$package-[0-9]*:.*/$package-$now.*/" /etc/dnf/plugins/versionlock.list || return 1
        say "the version lock of $package names $now now"
    done
}
