# What the client needs to create a test pod for this worker: its image, and the baseline of the run that holds the fence.

include common container-runtime crio

# Print the image that the container runtime uses for every pod's sandbox, so that nothing has to be pulled. Other images on
# this node are not considered: anybody who can create a pod can pull one that is called pause.
sandbox_image() {
    find_runtime
    {
        [ "$client" != crictl ] || run_image_client info | sed -n 's/^ *"sandboxImage": *"\([^"]*\)".*/\1/p'
        case $endpoint in
            *crio* | *cri-o*) crio_settings "$endpoint" | crio_setting pause_image ;;
            *containerd*) containerd_settings | sed -En "s/^[[:space:]]*(sandbox_image|sandbox) *= *[\"']([^\"']*)[\"'].*/\2/p" ;;
        esac
    } 2>/dev/null | grep -Ex -m 1 '[a-z0-9][A-Za-z0-9._/:@-]{0,254}'
}

for tool in curl getent ip nsenter unshare; do
    command -v "$tool" >/dev/null || die "$tool is not installed"
done
image=$(sandbox_image) || die "the container runtime does not report its pause image"
echo "image $image"
base=/var/lib/upgrade-cp
run=$(sed -n '1s/^\([0-9a-f]*\) .*/\1/p' $base/fence 2>/dev/null)
grep -Es '^(pod|service|dns|namespace|taints)( |$)' "$base/keep-$run/pod-baseline"
exit 0
