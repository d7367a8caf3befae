# How system-packages.sh does it with apt: in a private world with the system's own sources.

include disk-room packages apt-updates apt apt-world

own_world=$UPGRADE_CP_KEEP/updates
rules=$own_world

refresh_lists() {
    local needed
    { mkdir -p "$own_world/lists/partial" "$own_world/archives/partial" && ln -sfn /etc/apt "$own_world/sources"; } ||
        fail "cannot make $own_world" "$no_room"
    index=
    seed_lists
    use_lists "$1"
    say "fetching the package index"
    apt_get update && return
    # only repositories that have what is wanted need to answer
    needed=$(awk -v take="$1" '
        /^E: Some index files/ { next }
        /^(E: |W: .*GPG error)/ && (take == "all" || !/:\// || /-security[ \/]/)
    ' "$output")
    [ -z "$needed" ] || fail "apt-get update" "make the repository reachable from this node, then apply again"
    say "going on without them: they have no security updates"
}

use_lists() {
    world=$own_world
    make_rule "$1" || fail "cannot write $rules/preferences" "$no_room"
    # what apt.sh and apt-world.sh call apt with
    install_words="$rule $upgrade_words"
}

download_updates() {
    local more
    missing || fail "apt does not say what it would fetch" "$read_manager"
    need_room "$UPGRADE_CP_KEEP" "$bytes" "to fetch updates"
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes --download-only $install_words || fail "download of updates" "$read_manager"
    # `After this operation, 1,234 kB of additional disk space will be used.`; and dpkg writes a new file before it deletes the old
    more=$(awk '/^After this operation, .* additional/ {
        gsub(",", "", $4)
        printf "%.0f", $4 * ($5 == "GB" ? 1e9 : $5 == "MB" ? 1e6 : 1e3)
    }' "$output")
    need_room /usr $((${more:-0} + (64 << 20))) "to install updates"
}

install_updates() {
    local package new
    # apt takes a package for installed that was cut off while dpkg unpacked it
    for package in $(broken_packages); do
        new=$(printf '%s\n' "$1" | sed -n "s/^update $package [^ ]* //p" | sed 's/:/%3a/')
        dpkg --force-confold --unpack "$own_world/archives/${package}_${new}_"*.deb </dev/null || fail "dpkg --unpack" "$read_manager"
    done
    printf '%s\n' "$1" | cut -d ' ' -f 2 | keep transaction
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes --no-download -o Dpkg::Options::=--force-confold $install_words ||
        fail "apt-get upgrade" "$read_manager"
    rm -f "$UPGRADE_CP_KEEP/transaction"
}

has_update() {
    local now
    now=$(installed "$1")
    [ -n "$now" ] && dpkg --compare-versions "$now" ge "$2"
}
