# A private world for apt in the run's folder: lists, archives and the system's sources, of which that of Kubernetes
# serves the wanted minor. Downloads there change nothing of the system, and are installed later without a network.

include disk-room apt-repository repository-switch packages apt

own_world=$UPGRADE_CP_KEEP/apt

# build_world v1.N: goes there; `index` is the source file whose index has to be fetched, empty when that is every one's.
build_world() {
    local index file copy
    find_source
    index=
    rm -rf "$own_world/sources"
    mkdir -p "$own_world/sources/sources.list.d" "$own_world/lists/partial" "$own_world/archives/partial" ||
        fail "cannot make $own_world" "$no_room"
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        [ -e "$file" ] || continue
        copy=$own_world/sources/${file#/etc/apt/}
        if [ "$file" = "$source" ]; then
            index=$copy
            switched_to "$1" <"$file" >"$copy"
        else
            cp -L "$file" "$copy"
        fi || fail "cannot write $copy" "$no_room"
    done
    [ -z "$index" ] || served_by "$index" | grep -q " $1\$" ||
        fail "$source cannot be made to serve $1" "look at the addresses in that file, then apply again"
    seed_lists
    world=$own_world
    update "$index"
}

# The other sources' indexes are the system's, also on disk; that of Kubernetes is fetched anew.
seed_lists() {
    local list release
    find "$own_world/lists" -type f -delete
    for list in /var/lib/apt/lists/*; do
        [ ! -f "$list" ] || [ "${list##*/}" = lock ] || cp -al "$list" "$own_world/lists/" 2>/dev/null ||
            cp -a "$list" "$own_world/lists/" || fail "cannot copy $list" "$no_room"
    done
    [ -z "$index" ] || for release in $(apt-get update --print-uris -o "Dir::Etc::sourcelist=$index" \
        -o Dir::Etc::sourceparts=- </dev/null | sed -n "s/^'[^']*' \([^ ]*\)InRelease .*/\1/p"); do
        find "$own_world/lists" -maxdepth 1 -type f -name "$release*" -delete
    done
}

# missing PACKAGE=VERSION…: bytes that apt would fetch to install these, in `bytes`, and how many files, in `files`.
missing() {
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes --print-uris $install_words "$@" || return 1
    bytes=$(awk '/^\047/ { sum += $3 } END { printf "%.0f", sum }' "$output")
    files=$(grep -c "^'" "$output" || true)
}

# Goes to the world where nothing is left to be fetched for these.
all_downloaded() {
    world=$own_world
    if [ "$#" -eq 0 ] || { missing "$@" && [ "$files" -eq 0 ]; }; then
        return 0
    fi
    world=
    return 1
}

# Refused when it would change anything else, or when there is no room for it.
download() {
    changes_alone "$@"
    missing "$@" || fail "apt does not say what it would fetch" "$read_manager"
    # programs are unpacked aside, too
    need_room "$UPGRADE_CP_KEEP" $((bytes + $(unpacked_bytes "$@"))) "to fetch $*"
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes --download-only $install_words "$@" || fail "download of $*" "$read_manager"
}

unpacked_bytes() {
    aptly apt-cache show "$@" </dev/null | awk '/^Installed-Size:/ { sum += $2 } END { printf "%.0f", sum * 1024 }'
}

kept_file() {
    echo "$own_world/archives/kubelet_$1_$(dpkg --print-architecture).deb"
}

# named REVISION: does an index of this world name that kubelet?
named() {
    aptly apt-cache madison kubelet </dev/null | sed 's/ //g' | cut -d '|' -f 2 | grep -Fxq "$1"
}

# With a patch our own index names it. The system's may not: nobody has fetched it since an upgrade, or it is the next minor's.
# Then the repository of the kubelet's minor is asked, in a world that is removed with this folder.
download_installed() {
    world=
    named "$1" || world=$own_world
    if ! named "$1"; then
        [ -n "$source" ] || return 1
        own_world=$PWD/world
        (build_world "$(minor_of "$1")") >/dev/null || return 1
        world=$own_world
        named "$1" || return 1
    fi
    apt_get download "kubelet=$1"
}

install_kept() {
    world=$own_world
    install_only --allow-downgrades "$1"
}

# unpack PACKAGE REVISION: set `aside` to a folder with usr/bin/PACKAGE of it.
unpack() {
    local archives deb
    aside=$UPGRADE_CP_KEEP/$1-new
    rm -rf "$aside" && mkdir "$aside" || exit 1
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes --download-only $install_words "$1=$2" || fail "download of $1 $2" "$read_manager"
    archives=${world:-/var/cache/apt}/archives
    deb=$(find "$archives" -maxdepth 1 -name "$1_$2_$(dpkg --print-architecture).deb")
    if [ -z "$deb" ]; then # a repository on this node's own disk is not copied to the cache
        (cd "$aside" && apt_get download "$1=$2") || fail "download of $1 $2" "$read_manager"
        deb=$(find "$aside" -name '*.deb')
    fi
    dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$aside" --wildcards "*usr/bin/$1" ||
        fail "cannot unpack $deb" "make room under $UPGRADE_CP_KEEP on this node, then apply again"
}
