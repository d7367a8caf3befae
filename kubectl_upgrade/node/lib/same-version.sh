# What kubeadm of the version that runs may be asked for.

include own-manifests

# demand_kubeadm VERSION: fail unless that kubeadm is installed.
demand_kubeadm() {
    local said
    said=$(kubeadm version -o short 2>&1 </dev/null)
    [ "$said" = "$1" ] || fail "kubeadm on this node is $said, not $1" \
        "install kubeadm ${1#v} on this node, then apply again"
}

# demand_control_plane VERSION: fail unless that is what the manifests name, for kubeadm would replace them.
demand_control_plane() {
    local component found
    for component in kube-apiserver kube-controller-manager kube-scheduler; do
        found=$(tag_of "$component")
        [ "$found" = "$1" ] || fail "the manifest of $component names ${found:-no image}, not $1" \
            "bring this node's control plane to $1, then apply again"
    done
}
