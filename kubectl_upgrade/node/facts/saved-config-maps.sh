# Print what the backup NAME (1a2b3c4d-v1.37.3) holds: `config-map NAME BASE64` with the JSON of each of kubeadm's ConfigMaps,
# `workload KIND/NAME BASE64` for CoreDNS and kube-proxy, and `manifest COMPONENT BASE64` for each of its static pods.

include common

# the size limit for each; kubeadm's have 4000 bytes at most, and a fact may print 256 KiB
max_bytes=48000

case $1 in */*) die "invalid backup name: $1" ;; esac
saved=/var/backups/upgrade-cp/$1/kubernetes.tar
[ -e "$saved" ] || exit 0

# saved_object KIND/NAME: print that object of kube-system in base64, or nothing. The backup has lines of `API_PATH JSON`.
saved_object() {
    tar --extract --to-stdout --file "$saved" ./var/lib/kubelet/upgrade-cp-objects 2>/dev/null |
        sed -n "s|^[^ ]*/namespaces/kube-system/$1 ||p" | head -c "$max_bytes" | base64 -w 0
}

for map in kubeadm-config kubelet-config kube-proxy coredns; do
    object=$(saved_object "configmaps/$map")
    [ -z "$object" ] || echo "config-map $map $object"
done
for workload in deployments/coredns daemonsets/kube-proxy; do
    object=$(saved_object "$workload")
    [ -z "$object" ] || echo "workload $workload $object"
done
for component in $all_components; do
    manifest=$(tar --extract --to-stdout --file "$saved" "etc/kubernetes/manifests/$component.yaml" 2>/dev/null | base64 -w 0)
    if [ -n "$manifest" ] && [ "${#manifest}" -le "$max_bytes" ]; then
        echo "manifest $component $manifest"
    fi
done
