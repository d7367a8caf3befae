# Checks of versions before kubeadm runs.

include kubeconfig local-apiserver saved-objects

# require_kubeadm VERSION: fail unless that kubeadm is installed.
require_kubeadm() {
    local found
    found=$(kubeadm version -o short 2>&1 </dev/null)
    [ "$found" = "$1" ] || fail "kubeadm on this node is $found, not $1" \
        "install kubeadm ${1#v} on this node, then apply again"
}

# require_control_plane VERSION: fail unless the manifests have this version, because kubeadm would overwrite them.
require_control_plane() {
    local component found
    for component in $kubernetes_components; do
        found=$(manifest_tag "$component")
        [ "$found" = "$1" ] || fail "the manifest of $component has ${found:-no image}, not $1" \
            "upgrade this node's control plane to $1, then apply again"
    done
}

# require_emulation MINOR (1.36): fail unless kubeadm-config sets this emulated version for all three components. In a two-step
# upgrade, a control plane that starts without the flag may store what the earlier minor cannot read.
require_emulation() {
    local answer code
    # The API server may still be starting.
    retry_for 60 1 call_api kubelet.conf "$(local_apiserver)$config_maps/kubeadm-config" ||
        fail "the ConfigMap kubeadm-config could not be read on this node" "$fix_apiserver"
    [ "$(printf '%s\n' "$answer" | grep -o "value: kube=$1\\\\n" | wc -l)" -ge 3 ] ||
        fail "kubeadm-config no longer sets emulated-version $1 for all components; this node was not changed" \
            "restore emulated-version where it is missing (kubectl -n kube-system edit cm kubeadm-config), or abort"
}
