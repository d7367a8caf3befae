# The directories that an upgrade writes to, and the free space in their file systems.

include container-runtime crio kubelet-eviction node-binaries

# find_existing DIRECTORY: set `existing` to it, or to its nearest parent that exists.
find_existing() {
    existing=$1
    while [ ! -d "$existing" ]; do
        existing=${existing%/*}
        existing=${existing:-/}
    done
}

# free_space DIRECTORY…: print `room DIRECTORY KIB MOUNT` for each. Bind mounts and btrfs subvolumes share the space of their
# device, so they all get the first MOUNT of that device.
free_space() {
    local paths='' directory device free mount seen=''
    for directory; do
        find_existing "$directory"
        paths="$paths $existing"
    done
    # shellcheck disable=SC2086 # a list of words
    timeout "$((10 * SLOWNESS))" df -Pk $paths </dev/null | {
        read -r _
        for directory; do
            read -r device _ _ free _ mount || break
            case $device:$seen in
                /dev/*"|$device|"*) mount=${seen#*"|$device|"} && mount=${mount%%|*} ;;
                *) seen="$seen|$device|$mount" ;;
            esac
            echo "room $directory $free $mount"
        done
    }
}

# spare_mib DIRECTORY: print how much a trial may use. The kubelet removes images when less than 15 % are free, and evicts pods below 10 %.
spare_mib() {
    df -Pk "$1" | awk 'NR == 2 { print int(($4 - $2 * 0.15) / 1024) }'
}

# Print the directories of the kubelet and kubeadm, with links resolved: /usr/local may be on /var while /usr is read-only.
binary_directories() {
    readlink -m "$(kubelet_binary || echo /usr/bin/kubelet)" "$(command -v kubeadm)" 2>/dev/null | sed 's,/[^/]*$,,' | sort -u
}

# path_setting KEY: print the last absolute path that the TOML or JSON on stdin has for this key.
path_setting() {
    sed -n "s#^\([^\#]*[{,]\)\{0,1\}[[:space:]]*\"\{0,1\}$1\"\{0,1\}[[:space:]]*[=:][[:space:]]*[\"']\(/[A-Za-z0-9._/-]*\)[\"'].*#\2#p" | tail -n 1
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
