# How much disk space the kubelet can free by deleting images, which it does before it evicts pods.

include container-runtime cri

# unused_images_kib SECONDS [NEEDED_IMAGE…]: print the size of the images that are not pinned, used by a container, or among those
# named. Returns 1 if the runtime does not list them in time. It is the estimate that the kubelet uses too: shared layers count for
# each image, and containerd reports compressed sizes.
unused_images_kib() {
    local endpoint image_endpoint client seconds="$1" containers images
    shift
    find_runtime
    # ListContainers has image_ref in field 5 and image_id in 10. ListImages has names in 1 to 3, size in 4, and pinned in 8.
    containers=$(with_cri "$endpoint" "$seconds" cri_list RuntimeService/ListContainers '5|10') || return 1
    images=$(with_cri "$image_endpoint" "$seconds" cri_list ImageService/ListImages '1|2|3|4|8') || return 1
    printf '%s\n' "$@" "$containers" images: "$images" | awk '
        $0 == "images:" { in_images = 1 }
        !in_images { used[$NF] = 1; next }
        $2 == 4 { size[$1] = $3 }
        ($2 == 8 && $3) || ($2 < 4 && $3 in used) { stays[$1] = 1 }
        END {
            for (image in size) if (!(image in stays)) bytes += size[image]
            printf "%.0f\n", bytes / 1024
        }'
}
