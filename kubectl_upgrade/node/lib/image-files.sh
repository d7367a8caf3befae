# Mount the files of a container image.

include container-runtime containerd-snapshots

# From util-linux 2.39, mount passes each option to the kernel separately, which limits the list of layers to 255 characters.
export LIBMOUNT_FORCE_MOUNT2=always

# Returns 1 if this node's runtime does not allow that. Sets `layers` to CRI-O's layer directory; it is empty with containerd.
find_image_mounter() {
    find_runtime
    layers=
    case $endpoint in
        *containerd*) command -v ctr >/dev/null ;;
        *crio*)
            layers=$(sed -n 's/^ *graphroot *= *"\([^"]*\)".*/\1/p' /etc/containers/storage.conf 2>/dev/null | tail -n 1)
            layers=${layers:-/var/lib/containers/storage}/overlay
            [ -d "$layers" ]
            ;;
        *) return 1 ;;
    esac
}

# mount_image IMAGE DIRECTORY: mount the image there, read-only.
mount_image() {
    local top lower
    set -- "$(full_image_name "$1")" "$2"
    if [ -z "$layers" ]; then
        mount_containerd_image "$1" "$2"
        return
    fi
    top=$(sed 's/{"id":/\n&/g' "$layers-images/images.json" | awk -v image="\"$1\"" '
        match($0, /"names":\[[^]]*\]/) && index(substr($0, RSTART, RLENGTH), image) {
            match($0, /"layer":"[0-9a-f]*"/)
            print substr($0, RSTART + 9, RLENGTH - 10)
        }
    ')
    [ -n "$top" ] || { echo "CRI-O has no image $1" && return 1; }
    lower=$(cat "$layers/$top/lower" 2>/dev/null)
    # lower layers are short relative symlinks, so that many fit into the mount options
    if [ -n "$lower" ]; then
        (cd "$layers" && mount -t overlay overlay -o "ro,lowerdir=$top/diff:$lower" "$2")
    else
        mount --bind -o ro "$layers/$top/diff" "$2"
    fi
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
        [ ! -f "$1$directory/$2" ] || { echo "$directory" && return; }
    done
    directory=$(find "$1" -name "$2" -type f -perm -u+x -printf '/%P\n' -quit)
    echo "${directory%/*}"
}

# Call this when no image is mounted any more, so that the runtime can delete their layers again.
release_images() {
    [ -n "$layers" ] || remove_containerd_views
}
