# The annotation with the runtime endpoint of a Node.
# kubeadm before 1.34 reads the runtime endpoint from an annotation on the Node, and fails without it. Later versions move the
# endpoint to instance-config.yaml.

include kubelet-api container-runtime

# restore_runtime_annotation VERSION: restore it if the kubeadm of VERSION needs it. Never fails: kubeadm reports what it lacks.
restore_runtime_annotation() {
    local annotation=kubeadm.alpha.kubernetes.io/cri-socket answer node='' why="the kubelet's runtime endpoint is invalid"
    if ! is_older "$1" v1.34 || [ ! -e /var/lib/kubelet/instance-config.yaml ]; then return 0; fi
    find_runtime
    if find_node_name && [ -n "$endpoint" ] && kubelet_api "/api/v1/nodes/$node" --request PATCH \
        --header 'Content-Type: application/merge-patch+json' \
        --data "{\"metadata\":{\"annotations\":{\"$annotation\":\"$endpoint\"}}}"; then
        info "annotated the Node with its container runtime's socket, for kubeadm $1: $endpoint"
        return
    fi
    info "cannot annotate the Node with its container runtime's socket: $why"
    info "kubeadm $1 needs that: kubectl annotate node ${node:-NODE} $annotation=${endpoint:-unix://SOCKET}"
}
