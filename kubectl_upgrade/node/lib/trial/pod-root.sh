# The root file system of a static pod's container, built for a trial.
#
# `trial_dir` is the trial's directory (trial-stages.sh). $trial_dir/COMPONENT/pod has the output of static_pod, with these lines:
#   word WORD                    one word of the container's command line
#   volume NAME TYPE HOST_PATH   a hostPath volume; TYPE is `-` if it has none
#   mount NAME ro|rw PATH        where the container mounts a volume

include image-files static-pod

# remove_links ROOT PATH: remove the image's absolute symbolic links along PATH. Outside a chroot they would lead to the node's
# own files; /var/run is such a link in many images.
remove_links() {
    local prefix="$1" rest
    rest=${2#/}/
    while [ -n "$rest" ]; do
        prefix=$prefix/${rest%%/*}
        rest=${rest#*/}
        case $(readlink "$prefix") in /*) rm "$prefix" ;; esac
    done
}

# make_target FILE: create an empty file to mount on, unless it exists.
make_target() {
    mkdir -p "${1%/*}" && { [ -e "$1" ] || touch "$1"; }
}

# mount_writable SOURCE TARGET: mount a directory or file of the node so that writes stay in the copy. Sockets are the
# exception: they lead to the node's own services, such as a KMS plugin. trial-sockets.sh closes the others.
mount_writable() {
    local written socket
    if [ -d "$1" ]; then
        mkdir -p "$2"
        written=$(mktemp -d "$trial_dir/written.XXXXXX") && mkdir "$written/upper" "$written/work" &&
            mount -t overlay overlay -o "lowerdir=$1,upperdir=$written/upper,workdir=$written/work" "$2" || return 1
        find "$1" -xdev -maxdepth 3 -type s 2>/dev/null | while read -r socket; do
            mount --bind "$socket" "$2${socket#"$1"}"
        done
    elif [ -S "$1" ]; then
        make_target "$2" && mount --bind "$1" "$2"
    else
        mkdir -p "${2%/*}" && cp "$1" "$2"
    fi
}

# mount_read_only SOURCE TARGET
mount_read_only() {
    if [ -d "$1" ]; then mkdir -p "$2"; else make_target "$2"; fi
    mount --rbind "$1" "$2" && mount -o remount,bind,ro "$2"
}

# build_pod_root COMPONENT IMAGE: build $trial_dir/COMPONENT/root from the image and the pod's volumes, with $trial_dir/data in
# place of etcd's data. Returns 1 if a mount fails. If the kubelet would not find a volume on this node, it sets `missing` to that
# path and returns 0 at once; otherwise `missing` is empty.
build_pod_root() {
    local inside path volume mode source data=''
    missing=
    inside=$trial_dir/$1
    [ ! -e "$trial_dir/etcd/pod" ] || data=$(volume_path "$trial_dir/etcd/pod" etcd-data)
    mkdir -p "$inside/image" "$inside/upper" "$inside/work" "$inside/root"
    mount_image "$2" "$inside/image" >"$inside/log" 2>&1 || return 1
    mount -t overlay overlay -o "lowerdir=$inside/image,upperdir=$inside/upper,workdir=$inside/work" "$inside/root" ||
        return 1
    binary_directory "$inside/image" "$(basename -- "$(sed -n 's/^word //p' "$inside/pod" | head -n 1)")" >"$inside/binaries"
    sed -n 's/^mount //p' "$inside/pod" >"$inside/mounts"
    while read -r _ _ path; do remove_links "$inside/root" "$path"; done <"$inside/mounts"
    mkdir -p "$inside/root/dev" "$inside/root/proc" "$inside/root/etc"
    mount --rbind /dev "$inside/root/dev" && mount -t proc proc "$inside/root/proc" || return 1
    while read -r volume mode path; do
        source=$(volume_path "$inside/pod" "$volume")
        [ -n "$source" ] || continue
        if [ "$source" = "${data:-/var/lib/etcd}" ]; then
            mkdir -p "$inside/root$path" && mount --bind "$trial_dir/data" "$inside/root$path" || return 1
        elif [ ! -e "$source" ]; then
            mkdir -p "$inside/root$path"
            case $(volume_type "$inside/pod" "$volume") in
                DirectoryOrCreate | FileOrCreate | -) ;;
                *) missing=$source && return 0 ;;
            esac
        elif [ "$mode" = ro ]; then
            mount_read_only "$source" "$inside/root$path" || return 1
        else
            mount_writable "$source" "$inside/root$path" || return 1
        fi
    done <"$inside/mounts"
}

# pod_search_path COMPONENT: print a PATH that has the node's chroot and the binaries of the component's image.
pod_search_path() {
    local binaries
    binaries=$(cat "$trial_dir/$1/binaries" 2>/dev/null)
    echo "/usr/local/sbin:$PATH${binaries:+:$binaries}"
}

# trial_flag COMPONENT NAME: print the value of --NAME on the component's command line in the trial.
trial_flag() {
    sed -n 's/^word //p' "$trial_dir/$1/pod" | flag_value "$2"
}

# volume_path POD_FILE NAME, volume_type POD_FILE NAME: print the host path, or the type, of this volume.
volume_path() {
    awk -v name="$2" '$1 == "volume" && $2 == name { sub(/^[^ ]+ [^ ]+ [^ ]+ /, ""); print }' "$1"
}

volume_type() {
    awk -v name="$2" '$1 == "volume" && $2 == name { print $3 }' "$1"
}
