# Which container runtime the kubelet of this node uses, and what images it has.

# Print the address of its socket, as the kubelet is told it; nothing when it is not told.
runtime_endpoint() {
    {
        sed -n 's/.*--container-runtime-endpoint[= ]\([^" ]*\).*/\1/p' /var/lib/kubelet/kubeadm-flags.env
        sed -n 's/^containerRuntimeEndpoint: *["'\'']\{0,1\}\([^"'\'' ]*\).*/\1/p' \
            /var/lib/kubelet/instance-config.yaml /var/lib/kubelet/config.yaml
    } 2>/dev/null | sed '/^$/d; s#^/#unix:///#' | head -n 1
}

# Print containerd's configuration with all files that it imports.
containerd_settings() {
    timeout 5 containerd config dump 2>/dev/null </dev/null || cat /etc/containerd/config.toml 2>/dev/null
}

# Print the folders in which containerd looks for a registry's hosts.toml, the first one first.
hosts_folders() {
    set -- "$(containerd_settings | sed -n "s/^ *config_path *= *[\"']\([^\"']\{1,\}\)[\"'].*/\1/p" | head -n 1)"
    printf '%s\n' "${1:-/etc/containerd/certs.d:/etc/docker/certs.d}" | tr ':' '\n'
}

# Sets `endpoint`, and `client` to the program that asks this runtime for images and pulls them: crictl, ctr or none.
find_runtime() {
    endpoint=$(runtime_endpoint)
    case $endpoint in *[!A-Za-z0-9._:/-]*) endpoint= ;; esac
    client=none
    if command -v crictl >/dev/null && [ -n "$endpoint" ]; then
        client=crictl
    elif command -v ctr >/dev/null; then
        # cri-dockerd's images are not in containerd's namespace of Kubernetes
        case $endpoint in *containerd*) client=ctr ;; esac
    fi
}

# crictl or ctr, on that socket
runtime() {
    case $client in
        crictl) timeout 900 crictl --runtime-endpoint "$endpoint" --image-endpoint "$endpoint" "$@" </dev/null ;;
        ctr) timeout 900 ctr --address "${endpoint#unix://}" --namespace k8s.io images "$@" </dev/null ;;
    esac
}

# has_image IMAGE: is it there? Unknown is no.
has_image() {
    case $client in
        crictl) runtime inspecti -q "$1" >/dev/null 2>&1 ;;
        ctr) [ "$(runtime ls -q "name==$1" 2>/dev/null)" = "$1" ] ;;
        none) return 1 ;;
    esac
}

# pull IMAGE, with the runtime's own client; what it says lies in `said`.
pull() {
    local folder
    said=$UPGRADE_CP_KEEP/pull.out
    case $client in
        crictl) runtime pull "$1" ;;
        ctr)
            # ctr knows nothing of the mirrors that the kubelet's pulls go to
            folder=$(hosts_folders | while read -r folder; do [ ! -d "$folder" ] || echo "$folder"; done | head -n 1)
            runtime pull ${folder:+--hosts-dir "$folder"} "$1"
            ;;
    esac >"$said" 2>&1
}
