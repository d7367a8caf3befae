# The image from which the container runtime creates every pod's sandbox. Without it, running pods continue, but none can start.

include container-runtime containerd-settings cri crio

# Print the first line on stdin that is a valid image name. Returns 1 if there is none.
_first_image() {
    grep -Ex -m 1 '[a-z0-9][A-Za-z0-9._/:@-]{0,254}'
}

# Print the sandbox image that the runtime uses after its next restart. Call find_runtime first.
configured_sandbox_image() {
    case $endpoint in
        *crio* | *cri-o*) crio_settings "$endpoint" | crio_setting pause_image ;;
        *containerd*) containerd_settings | sed -En "s/^[[:space:]]*(sandbox_image|sandbox) *= *[\"']([^\"']*)[\"'].*/\2/p" ;;
    esac 2>/dev/null | _first_image
}

# Print the sandbox image of the running runtime, which not every version reports. Call find_runtime first.
sandbox_image() {
    if [ "$client" = crictl ]; then
        run_crictl 20 --runtime-endpoint "$endpoint" --image-endpoint "$image_endpoint" info
    else
        with_cri "$endpoint" 20 cri_verbose_status
    fi 2>/dev/null | grep -aEo '"sandboxImage": *"[^"]*"' | cut -d '"' -f 4 | _first_image || configured_sandbox_image
}

# has_sandbox_image [FUNCTION]: make sure that the runtime has its sandbox image, and pull it if not. FUNCTION prints the image's
# name, and is sandbox_image by default. If the pull fails, set `why` and `fix` to the error and its advice, and return 1. Always
# succeeds in a repair, because the components may be down already.
has_sandbox_image() {
    local endpoint image_endpoint client pull_log image
    if in_repair; then
        return 0
    fi
    find_runtime
    if ! image=$("${1:-sandbox_image}") || { [ "$client" != crictl ] && [ "$client" != ctr ] && ! curl_reaches_runtime; }; then
        warn "cannot confirm that the container runtime has its sandbox image, without which no pod can start"
        return 0
    fi
    # ctr finds an image only by the exact name under which it is stored
    if has_image "$image" || with_cri "$endpoint" 20 cri_has_image "$image" >/dev/null || pull_image "$image"; then
        return 0
    fi
    if runtime_responds; then
        why="no pod can start on this node, because the container runtime lacks its sandbox image $image and cannot pull it"
        fix="import that image on this node, or set the container runtime's sandbox (pause) image to one that it can pull; then apply again"
    else
        why="no pod can start on this node, because the container runtime does not respond at $endpoint"
        fix="start the container runtime (for containerd, systemctl start containerd), or read its journal if it fails; then apply again"
    fi
    why="$why: $(tail -n 1 "$pull_log" | one_line 300)"
    return 1
}

# require_sandbox_image [FUNCTION]: like has_sandbox_image, but fail the action if the image is missing.
require_sandbox_image() {
    local why fix
    has_sandbox_image "${1:-sandbox_image}" || fail "$why" "$fix"
}
