#!/bin/sh
# The flags in the kubelet's unit, and the files that give the kubelet and kubeadm's static pods their flags and feature gates.

include kubelet-files

if ! args=$(kubelet_unit_args); then
    echo "systemd has no readable unit named kubelet on this node" >&2
    exit 1
fi
load_kubelet_flags
print_kubelet_files || exit 1
printf '%s\n' "$args" | as_flags | print_kubelet_flags
set --
for component in etcd kube-apiserver kube-controller-manager kube-scheduler; do
    set -- "$@" "/etc/kubernetes/manifests/$component.yaml"
done
printf '%s\n' "$@" | print_files manifest || exit 1
grep -Ehos -e '-dir=/[A-Za-z0-9._/~-]+' "$@" | while IFS='=' read -r _ directory; do
    [ -n "$(ls -A "$directory" 2>/dev/null)" ] || echo "empty-directory $directory"
done
