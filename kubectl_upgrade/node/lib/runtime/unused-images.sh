# The sizes of this node's images, and how much the kubelet can free by deleting unused ones, which it does before it evicts pods.

include container-runtime cri probe-cache

# _list_images SECONDS: print `IMAGE_NUMBER FIELD VALUE` for all images (cri_list). The fields are 1 for the ID, 2 for a tagged
# name, 3 for a name with a digest, 4 for the size in bytes, and 8 for pinned.
_list_images() {
    cached cri-images with_cri "$image_endpoint" "$1" cri_list ImageService/ListImages '1|2|3|4|8'
}

# kubernetes_images SECONDS: print `NAME:TAG BYTES` for those of kubeadm's images that are here, without their repository. Call
# find_runtime first.
kubernetes_images() {
    _list_images "$1" | awk '
        $2 == 2 && $3 ~ /\/(kube-(apiserver|controller-manager|scheduler|proxy)|etcd|coredns):[A-Za-z0-9._-]+$/ { image_of[$3] = $1 }
        $2 == 4 { size[$1] = $3 }
        END { for (name in image_of) print substr(name, match(name, /[^\/]*$/)), size[image_of[name]] }'
}

# unused_images_kib SECONDS: print the size of the images that are not pinned, used by a container, or prepared for an upgrade, which
# would pull them again. Returns 1 if the runtime does not list them in time. It is the estimate that the kubelet uses too: shared
# layers count for each image, and containerd reports compressed sizes.
unused_images_kib() {
    local endpoint image_endpoint client containers images
    find_runtime
    # ListContainers has image_ref in field 5 and image_id in 10.
    containers=$(with_cri "$endpoint" "$1" cri_list RuntimeService/ListContainers '5|10') || return 1
    images=$(_list_images "$1") || return 1
    # Each line before `images:` ends with the name or ID of an image that is in use. The lines of _list_images follow.
    printf '%s\n' "$(cat /var/lib/upgrade-cp/keep-*/prepared-images-* 2>/dev/null)" "$containers" images: "$images" | awk '
        $0 == "images:" { in_images = 1 }
        !in_images { used[$NF] = 1; next }
        $2 == 4 { size[$1] = $3 }
        ($2 == 8 && $3) || ($2 < 4 && $3 in used) { stays[$1] = 1 }
        END {
            for (image in size) if (!(image in stays)) bytes += size[image]
            printf "%.0f\n", bytes / 1024
        }'
}
