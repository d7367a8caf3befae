# What the client needs to create a test pod for this worker: its image, and the lines of `pod-baseline` that the current run has
# saved for comparison. The file `fence`, the lock of a run on this node, starts with that run's ID.

include common container-runtime sandbox-image

for tool in curl getent ip nsenter unshare; do
    command -v "$tool" >/dev/null || die "$tool is not installed"
done
find_runtime
# Other images on this node are not considered: anybody who can create a pod can pull one that is called pause.
image=$(sandbox_image) || die "the container runtime does not report its pause image"
echo "image $image"
base=/var/lib/upgrade-cp
run=$(sed -n '1s/^\([0-9a-f]*\) .*/\1/p' $base/fence 2>/dev/null)
grep -Es '^(pod|service|dns|namespace|taints)( |$)' "$base/keep-$run/pod-baseline"
exit 0
