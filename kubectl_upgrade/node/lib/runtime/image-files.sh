# Mount the files of a container image.

include container-runtime containerd-snapshots crio

# From util-linux 2.39, mount passes each option to the kernel separately, which limits the list of layers to 255 characters.
export LIBMOUNT_FORCE_MOUNT2=always

# Find out how to mount images on this node; call it before the other functions. Sets `crio_image_stores` to CRI-O's image
# directories, or to nothing with containerd. If images cannot be mounted, sets `unmountable` to the reason and returns 1.
find_image_mounter() {
    find_runtime
    crio_image_stores='' unmountable=''
    case $endpoint in
        *containerd*) command -v ctr >/dev/null || unmountable='ctr is not installed' ;;
        *crio* | *cri-o*) _find_crio_image_stores ;;
        *) unmountable="the runtime endpoint ${endpoint:-of the kubelet} is neither containerd's nor CRI-O's" ;;
    esac
    [ -z "$unmountable" ]
}

# Sets `crio_image_stores`, and `unmountable` to the reason if they cannot be used.
_find_crio_image_stores() {
    local settings driver store
    settings=$(crio_settings "$endpoint")
    crio_image_stores=$(crio_stores "$settings")
    driver=$(printf '%s\n' "$settings" | crio_setting storage_driver)
    case $driver in
        '' | overlay | overlay2) ;;
        *) unmountable="CRI-O uses the storage driver $driver instead of overlay" && return ;;
    esac
    for store in $crio_image_stores; do [ ! -d "$store/overlay" ] || return 0; done
    unmountable="CRI-O has no overlay storage in $store"
}

# can_mount_image IMAGE: is it on this node? containerd must be running for that, but CRI-O need not.
can_mount_image() {
    if [ -z "$crio_image_stores" ]; then has_image "$1"; else crio_top_layer "$crio_image_stores" "$(full_image_name "$1")" >/dev/null; fi
}

# mount_image IMAGE DIRECTORY: mount the image there, read-only.
mount_image() {
    set -- "$(full_image_name "$1")" "$2"
    if [ -z "$crio_image_stores" ]; then mount_containerd_image "$@"; else mount_crio_image "$crio_image_stores" "$@"; fi
}

# image_removal_command IMAGE: print a command that removes it from this node. ctr keeps the layers until all of its names are gone.
image_removal_command() {
    local images digest
    find_runtime
    if [ "$client" = ctr ] && digest=$(containerd_image_digest "$(full_image_name "$1")") && [ -n "$digest" ]; then
        images="ctr -a ${endpoint#unix://} -n k8s.io images"
        echo "$images ls -q target.digest==$digest | xargs $images rm --sync"
    else
        echo "crictl -r $endpoint rmi $1"
    fi
}

# binary_directory ROOT NAME: print the directory in which a mounted image has that binary. An image may set any PATH.
binary_directory() {
    local directory
    for directory in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin; do
        if [ -f "$1$directory/$2" ]; then
            echo "$directory"
            return
        fi
    done
    directory=$(find "$1" -name "$2" -type f -perm -u+x -printf '/%P\n' -quit)
    echo "${directory%/*}"
}

# Call this when no image is mounted any more, so that the runtime can delete their layers again.
release_images() {
    [ -n "$crio_image_stores" ] || remove_containerd_views
}
