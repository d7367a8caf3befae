# The flags in the kubelet's unit, and the files that give the kubelet and kubeadm's static pods their flags and feature gates.

include common kubelet-args kubelet-config kubelet-files static-pod

args=$(kubelet_unit_args) || die "systemd has no readable unit named kubelet on this node"
load_kubelet_flags
print_kubelet_files || exit 1
printf '%s\n' "$args" | as_flags | print_kubelet_flags
for component in $all_components; do
    echo "$manifests/$component.yaml" | print_files manifest || exit 1
    for directory in $(manifest_value "$component" word | sed -n 's,^-.*-dir=\(/[A-Za-z0-9._/~-]*\)$,\1,p'); do
        [ -n "$(ls -A "$directory" 2>/dev/null)" ] || echo "empty-directory $directory"
    done
done
