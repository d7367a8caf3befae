# The kubelet binary that fetch-packages has downloaded.
# VERSION has a leading v, as in v1.35.4. FAMILY is apt, dnf, zypper or binary.

include binary-paths kubelet-revert

# find_fetched_kubelet VERSION: set `kubelet` to the path of a binary with this version, or return 1. It may be one that was
# unpacked from a package, a downloaded plain binary, or the installed one. An unpacked binary is not flushed to disk, so its name
# has the boot ID, and it is ignored after a reboot.
find_fetched_kubelet() {
    for kubelet in "$UPGRADE_CP_KEEP/kubelet-${1#v}"-*"-$(cat /proc/sys/kernel/random/boot_id)" \
        "$UPGRADE_CP_KEEP/binaries/kubelet" "$(kubelet_binary)"; do
        [ "$("$kubelet" --version 2>/dev/null </dev/null)" != "Kubernetes $1" ] || return 0
    done
    return 1
}

# find_new_kubelet VERSION FAMILY: set `kubelet` to its path, and unpack its package again if necessary.
find_new_kubelet() {
    find_fetched_kubelet "$1" && return
    [ "$2" != binary ] || fail "there is no kubelet $1 on this node" "put fetch-packages before this step, then apply again"
    include_package_family "$2"
    # for rollbacks; nothing is installed here
    allow_downgrades
    require_revision kubelet "${1#v}"
    unpack_binary kubelet "$revision" && kubelet=$unpacked_dir/usr/bin/kubelet
}

# add_kubelet VERSION FAMILY DIRECTORY: stage the binary below DIRECTORY, at the path that the unit starts, with the owner, mode and
# SELinux context of the current one. A symlink whose target names the old version gets a target that names the new one.
add_kubelet() {
    local path old file target destination
    find_new_kubelet "$1" "$2"
    path=$(kubelet_binary)
    old=$("$path" --version 2>/dev/null </dev/null | sed -n 's/^Kubernetes v//p')
    [ "v$old" != "$1" ] || return 0
    file=$(readlink -f "$path")
    destination=$3$file
    if links_to_version "$path" "$old"; then
        target=$(link_for_version "$path" "$old" "${1#v}")
        { mkdir -p "$3${path%/*}" && ln -s "$target" "$3$path"; } || fail_to_write "$3"
        destination=$(cd "${path%/*}" && readlink -m "$target")
    fi
    { mkdir -p "${destination%/*}" && cp "$kubelet" "$destination" && cp --attributes-only --preserve=all "$file" "$destination"; } ||
        fail "cannot write $destination" "$fix_disk_space; nothing was changed"
    # Files below DIRECTORY are flushed when they are swapped in. A symlink's target is written to its final path, so flush it
    # here.
    [ "$destination" = "$3$file" ] || flush "$destination" "${destination%/*}" "${destination%/*/*}/" || fail_to_write "$destination"
}
