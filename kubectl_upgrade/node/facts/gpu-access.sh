# The pods that would lose their NVIDIA GPU in a `systemctl daemon-reload`, as `revocable POD_UID`. Without CDI, NVIDIA's hook
# allows the device in the container's cgroup without telling systemd, and systemd then restores the rules that it knows.

include common

# Print `POD_UID SCOPE` for each container that has the device, if systemd manages its cgroup. The cgroup's path ends with
# `-podUID.slice/NAME.scope`, where the UID has underscores instead of hyphens.
containers_with_gpu() {
    local device
    for device in /proc/[0-9]*/root/dev/nvidiactl; do
        sed -n 's|.*-pod\([0-9a-f_]*\)\.slice/\([A-Za-z0-9_-]*\.scope\).*|\1 \2|p' "${device%/root/*}/cgroup" 2>/dev/null
    done | sort -u
}

containers_with_gpu | while read -r pod scope; do
    rules=$(systemctl show --property DevicePolicy --property DeviceAllow -- "$scope" </dev/null) ||
        die "cannot read the device rules of $scope"
    # 195 is the major number of NVIDIA's devices
    case $rules in
        *=/dev/char/195:* | *=char-195\ * | *=char-nvidia* | *=/dev/nvidia*) ;;
        *DevicePolicy=strict* | *DevicePolicy=closed*) echo "revocable $pod" | tr _ - ;;
    esac
done
