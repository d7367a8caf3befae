# How rpm.sh does it with zypper.

include disk-room packages rpm

# Locks are in force for everybody else: this configuration is the system's but for where locks stand.
ZYPP_CONF=$own_world/zypp.conf
export ZYPP_CONF
{
    mkdir -p "$own_world/none" && {
        # a new kernel never takes the place of the one that runs, wherever this system says so
        sed '/^locksfile\.path/d' /etc/zypp/zypp.conf 2>/dev/null ||
            printf '%s\n' '[main]' 'multiversion = provides:multiversion(kernel)'
        echo "locksfile.path = $own_world/no-locks"
    } >"$ZYPP_CONF"
} || fail "cannot write $ZYPP_CONF" "$no_room"

manager() {
    [ -z "$world" ] || set -- --reposd-dir "$world/repos" --cache-dir "$world/cache" "$@"
    # shellcheck disable=SC2086 # words, or none
    patiently told_apart $limit zypper --non-interactive --gpg-auto-import-keys "$@"
}

# From 100 on zypper has done it and has something to tell, but for what it did not find.
told_apart() {
    local code
    "$@"
    code=$?
    case $code in 102 | 103 | 106 | 107) return 0 ;; *) return "$code" ;; esac
}

refresh() {
    manager refresh --force
}

offers() {
    manager --no-refresh --xmlout search --details --match-exact --type package "$1" >/dev/null || return 1
    sed -n '/repository="(System Packages)"/d; s/^<solvable .* edition="\([^"]*\)".*/\1/p' "$output"
}

bring() {
    local folder="$1"
    shift
    manager --no-refresh --pkg-cache-dir "$folder" install --download-only --no-recommends --oldpackage "$@"
}

bring_installed() {
    manager --pkg-cache-dir "$1" install --download-only --force "$2"
}

# The index that vouched for them was signed, though a mirror's packages may not be.
install_files() {
    world=
    manager --no-refresh --reposd-dir "$own_world/none" --cache-dir "$own_world/cache-of-none" \
        install --no-recommends --oldpackage --allow-unsigned-rpm "$@"
}

accept_source() {
    world=
    manager refresh "$@"
}

loosened_holds() { :; }
hold_again() { :; }
