# Record the state of this node's static pod manifests for the drift check.

include static-pod

# Record the hashes of the manifests as kubeadm left them. A plan cannot know these, so they are compared from now on.
record_manifest_hashes() {
    local component hash
    (
        cd "$manifests" 2>/dev/null || exit 0
        for component in $all_components; do
            [ -e "$component.yaml" ] || continue
            hash=$(sha256sum "$component.yaml") || exit 1
            echo "$component sha256:${hash%% *}"
        done
    ) | save_state manifests
}
