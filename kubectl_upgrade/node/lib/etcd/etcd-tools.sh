# The binaries with which an external etcd is saved and copied. checks/etcd/external_etcd.py predicts this choice.

include etcd-external etcd-snapshot container-runtime image-files etcd-member

# Print the images that can read this etcd's data: that of its own version, then those that this node's kubeadms name.
_etcd_images() {
    local repository binary release image
    repository=$(manifest_image kube-apiserver)
    repository=${repository%/*}
    echo "$repository/etcd:$etcd_version-0"
    for binary in "$UPGRADE_CP_KEEP/kubeadm" kubeadm; do
        release=$("$binary" version -o short 2>/dev/null </dev/null) || continue
        "$binary" config images list --kubernetes-version "$release" --image-repository "$repository" 2>/dev/null </dev/null
    done | grep '/etcd:' | sort -uV | while read -r image; do
        is_older "$(etcd_minor "${image##*:}")" "$(etcd_minor "$etcd_version")" || echo "$image"
    done
}

# find_etcd_tools MOUNT_POINT: set `etcd_bin` to a directory with etcd's binaries for `etcd_version`, which find_external_member has
# set; or set `why` and return 1. Installed binaries are preferred. Otherwise an image is mounted at MOUNT_POINT, so call this in
# the action's own mount namespace, and call release_images at the end. pull_image writes its output to the file `pull_log`.
# shellcheck disable=SC2034 # `why` is for the caller
find_etcd_tools() {
    local images image obtain output pull_log=/dev/null unusable=''
    etcd_bin=$(installed_etcd "$etcd_version") && return
    if ! find_image_mounter; then
        why="etcd $etcd_version is not installed on this node, and an image of it cannot be mounted: $unmountable"
        return 1
    fi
    images=$(_etcd_images)
    # First try the images that are on the node already, and only then pull one.
    for obtain in can_mount_image pull_image; do
        for image in $images; do
            "$obtain" "$image" || continue
            if ! output=$(mkdir -p "$1" && mount_image "$image" "$1" 2>&1); then
                unusable="the image $image cannot be mounted: $(last_line "$output")"
                continue
            fi
            etcd_bin=$1$(binary_directory "$1" etcd)
            [ -x "$etcd_bin/etcdctl" ] && find_etcdutl "$etcd_bin" >/dev/null && return
            unusable="the image $image lacks the binaries to take and restore a snapshot"
            umount "$1"
        done
    done
    why="etcd $etcd_version is not installed on this node, and ${unusable:-the image $image cannot be pulled: $(last_line "$(cat "$pull_log")")}"
    return 1
}
