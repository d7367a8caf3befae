# The status of the static pods on the nodes in the arguments, as their kubelets report it through this node's API server. Prints
# `static-pod NODE NAMESPACE NAME STATUS` for each, with the status in JSON. A kubelet that does not respond is left out.
# Time limit: 60 s.

include common kubeconfig kubelet-pods local-apiserver

server=$(local_apiserver) || exit 1
for name in "$@"; do
    case $name in '' | [!a-z0-9]* | *[!a-z0-9.-]*) die "invalid node name: $name" ;; esac
    call_api admin.conf "$server/api/v1/nodes/$name/proxy/pods" || continue
    printf '%s\n' "$answer" | all_static_pods_of |
        sed "s/^{\"metadata\":{\"name\":\"\([^\"]*\)\",\"namespace\":\"\([^\"]*\)\".*,\"status\":{/static-pod $name \2 \1 {/"
done
