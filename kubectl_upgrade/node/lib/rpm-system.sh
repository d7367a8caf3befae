# How system-packages.sh does it with dnf and zypper.

include disk-room rpm-repository packages rpm-updates rpm

own_world=$UPGRADE_CP_KEEP/updates

ask_manager() {
    manager "$@" >/dev/null || return 1
    cat "$output"
}

refresh_lists() {
    local file
    { rm -rf "$own_world" && mkdir -p "$own_world/repos"; } || fail "cannot make $own_world" "$no_room"
    for file in $(repository_files); do
        ln -s "$file" "$own_world/repos/" || fail "cannot write $own_world/repos" "$no_room"
    done
    use_lists
    say "fetching the package index"
    refresh || fail "no package index" "make the repositories reachable from this node, then apply again"
}

use_lists() {
    world=$own_world
}

# Adds to `found` what the updates need besides.
download_updates() {
    local gone name new held
    need_room "$UPGRADE_CP_KEEP" "$usual_bytes" "to fetch updates"
    mkdir -p "$own_world/packages" || fail "cannot make $own_world" "$no_room"
    # shellcheck disable=SC2046 # a list of words
    bring "$own_world/packages" $(printf '%s\n' "$found" | awk '$1 == "update" { print $2 "=" $4 }') ||
        fail "download of updates" "$read_manager"
    # dnf and zypper remove nothing unless a new package takes its place
    gone=$(sed -n 's/^ *replacing  *\([^ ]*\)\..*/removes \1/p; /going to be REMOVED:$/{n; s/^ */removes /p;}' "$output")
    found=$({
        printf '%s\n' "$found" "$gone"
        find "$own_world/packages" -name '*.rpm' -exec rpm -qp --nosignature --qf '%{NAME} %{VERSION}-%{RELEASE}\n' '{}' + 2>/dev/null |
            sort -u | while read -r name new; do
            printf '%s\n' "$found" | grep -q "^update $name " || echo "update $name $(revision_before "$name") $new"
        done
    } | sed '/^$/d')
    # what they need may be on hold itself
    held=$(printf '%s\n' "$found" | sed -n 's/^update \([^ ]*\) .*/\1/p' | held_back | tr '\n' ' ')
    [ -z "$held" ] || fail "updates need newer versions of packages that are on hold: $held" \
        "put those that need them on hold as well, or take these holds away, then apply again"
}

# install_updates LINES: but for what was put on hold since
install_updates() {
    local held name new files
    held=$(printf '%s\n' "$1" | cut -d ' ' -f 2 | held_back)
    files=$(printf '%s\n' "$1" | while read -r _ name _ new; do
        printf '%s\n' "$held" | grep -Fxq "$name" || find "$own_world/packages" -name "$name-$new.*.rpm"
    done)
    # shellcheck disable=SC2086 # a list of words
    [ -z "$files" ] || transact $files
}

has_update() {
    local now
    now=$(revision_before "$1")
    [ "$now" != none ] && ! older "$now" "$2"
}
