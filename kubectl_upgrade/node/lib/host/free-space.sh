# The directories that an upgrade writes to, and the free space in their file systems.

include container-runtime crio kubelet-config kubelet-eviction node-binaries unused-images time-limits containerd-settings

# find_existing DIRECTORY: set `existing` to it, or to its nearest parent that exists.
find_existing() {
    existing=$1
    while [ ! -d "$existing" ]; do
        existing=${existing%/*}
        existing=${existing:-/}
    done
}

# _file_systems DIRECTORY…: print `FREE_KIB CAPACITY_KIB MOUNT` for each. Bind mounts and btrfs subvolumes share the space of their
# device, so they all get the first MOUNT of that device.
_file_systems() {
    local directory existing
    for directory; do
        find_existing "$directory"
        shift
        set -- "$@" "$existing"
    done
    with_timeout 10 df -Pk "$@" </dev/null | awk 'NR > 1 {
        mount = substr($0, index($0, " /") + 1)
        if ($1 !~ /^\/dev\// || !($1 in first)) first[$1] = mount
        print $4, $2, first[$1]
    }'
}

# measure_disks DIRECTORY…: print `FREE_KIB THRESHOLD_KIB COLLECTION_KIB MOUNT` for each, or nothing if df fails.
#   THRESHOLD_KIB   the free space below which the kubelet evicts pods, or 0 on a file system that it does not watch. It watches only
#                   those of its own directory (nodefs) and of the images (imagefs). If they are the same, the higher one applies.
#   COLLECTION_KIB  the free space below which its garbage collection deletes images, or `none` if they are on another file system
measure_disks() {
    local kubelet_flags root table capacity nodefs imagefs nodefs_kib imagefs_kib collection_kib
    load_kubelet_flags
    root=$(kubelet_flag root-dir) || root=/var/lib/kubelet
    # The table has a row for each argument, then one for nodefs and one for imagefs.
    table=$(_file_systems "$@" "/${root#/}" "$(image_directory)")
    printf '%s\n' "$table" | tail -n "+$(($# + 1))" | {
        read -r _ capacity nodefs || return 0
        nodefs_kib=$(eviction_threshold_kib nodefs.available "$capacity" </dev/null)
        read -r _ capacity imagefs || return 0
        imagefs_kib=$(eviction_threshold_kib imagefs.available "$capacity" </dev/null)
        collection_kib=$(image_collection_kib "$capacity" </dev/null)
        printf '%s\n' "$table" | head -n "$#" | _with_thresholds "$nodefs" "$nodefs_kib" "$imagefs" "$imagefs_kib" "$collection_kib"
    }
}

# _with_thresholds NODEFS KIB IMAGEFS KIB COLLECTION_KIB: convert the lines of _file_systems to those of measure_disks.
_with_thresholds() {
    local free mount threshold
    while read -r free _ mount; do
        threshold=0
        if [ "$mount" = "$1" ]; then
            threshold=$2
        fi
        if [ "$mount" = "$3" ]; then
            echo "$free $(($4 > threshold ? $4 : threshold)) $5 $mount"
        else
            echo "$free $threshold none $mount"
        fi
    done
}

# free_space DIRECTORY…: print `room DIRECTORY KIB MOUNT` for each. If the kubelet watches its file system, also print
# `eviction DIRECTORY THRESHOLD_KIB UNUSED_IMAGES_KIB COLLECTION_KIB`, where the size of the images may be `unknown`.
free_space() {
    local directory free threshold collection mount unused=''
    measure_disks "$@" | for directory; do
        read -r free threshold collection mount || break
        echo "room $directory $free $mount"
        if [ "$collection" != none ]; then
            echo "eviction $directory $threshold ${unused:=$(unused_images_kib 3 </dev/null || echo unknown)} $collection"
        elif [ "$threshold" -gt 0 ]; then
            echo "eviction $directory $threshold 0 0"
        fi
    done
}

# Print the directories of the kubelet and kubeadm, with links resolved: /usr/local may be on /var while /usr is read-only.
binary_directories() {
    readlink -m "$(kubelet_binary || echo /usr/bin/kubelet)" "$(command -v kubeadm)" 2>/dev/null | sed 's,/[^/]*$,,' | sort -u
}

# path_setting KEY: print the last absolute path that the TOML or JSON on stdin has for this key.
# It matches `KEY = "/path"` and `"KEY": "/path"`, at the start of a line or after `{` or a comma, but not in a comment.
path_setting() {
    sed -n "s#^\([^\#]*[{,]\)\{0,1\}[[:space:]]*\"\{0,1\}$1\"\{0,1\}[[:space:]]*[=:][[:space:]]*[\"']\(/[A-Za-z0-9._/-]*\)[\"'].*#\2#p" |
        tail -n 1
}

# Print the directory in which the kubelet's container runtime stores images.
image_directory() {
    local root socket
    socket=$(runtime_endpoint)
    case $socket in
        *crio* | *cri-o*) crio_stores "$(crio_settings "$socket")" | sed -n 1p ;;
        *dockerd*)
            root=$(path_setting data-root 2>/dev/null </etc/docker/daemon.json)
            echo "${root:-/var/lib/docker}"
            ;;
        *)
            # tables may have a key `root` too
            root=$(containerd_settings | sed '/^[[:space:]]*\[/,$d' | path_setting root)
            echo "${root:-/var/lib/containerd}"
            ;;
    esac
}
