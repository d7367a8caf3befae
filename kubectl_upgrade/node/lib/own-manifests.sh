# The manifests of this node's static pods.

include static-pod

# The tag of the image in a component's manifest.
tag_of() {
    sed -n 's/^ *image: *"\{0,1\}[^"]*:\([^":]*\)"\{0,1\} *$/\1/p' "$manifests/$1.yaml" 2>/dev/null | head -n 1
}

# Record the hashes of the manifests as kubeadm left them. A plan cannot know these, so they are compared from now on.
keep_manifests() {
    local component hash
    (
        cd "$manifests" 2>/dev/null || exit 0
        for component in etcd kube-apiserver kube-controller-manager kube-scheduler; do
            [ -e "$component.yaml" ] || continue
            hash=$(sha256sum "$component.yaml") || exit 1
            echo "$component sha256:${hash%% *}"
        done
    ) | keep manifests
}

# Print the image in a manifest.
image_of() {
    sed -n 's/^ *image: *["'\'']\{0,1\}\([^"'\'' ]*\).*/\1/p' "$1" | head -n 1
}
