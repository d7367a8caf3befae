# The container runtime that this node's kubelet uses, and its images.
# Call find_runtime before the functions that list or pull images: they read `client`, `endpoint` and `image_endpoint`.

include common containerd-settings cri kubelet-config probe-cache yaml time-limits

# Print the kubelet's runtime endpoint. kubeadm copies it from instance-config.yaml, which the kubelet itself does not read.
runtime_endpoint() {
    local socket
    socket=$(kubelet_setting containerRuntimeEndpoint container-runtime-endpoint)
    [ -n "$socket" ] || socket=$(yaml_value /var/lib/kubelet/instance-config.yaml containerRuntimeEndpoint)
    case ${socket:=/run/containerd/containerd.sock} in /*) socket=unix://$socket ;; esac
    printf '%s\n' "$socket"
}

# Set `endpoint` and `image_endpoint` to the URLs of the kubelet's runtime service and image service, which are usually the same,
# and `client` to the binary that lists and pulls images: crictl, ctr, curl or none. An endpoint with unexpected characters is
# discarded: `endpoint` is then empty.
find_runtime() {
    local kubelet_flags
    load_kubelet_flags
    endpoint=$(runtime_endpoint)
    image_endpoint=$(kubelet_setting imageServiceEndpoint image-service-endpoint | sed 's#^/#unix:///#')
    case $endpoint in *[!A-Za-z0-9._:/-]*) endpoint= ;; esac
    case $image_endpoint in '' | *[!A-Za-z0-9._:/-]*) image_endpoint=$endpoint ;; esac
    client=none
    case $image_endpoint in unix://*) client=curl ;; esac
    if command -v crictl >/dev/null && [ -n "$endpoint" ]; then
        client=crictl
    elif command -v ctr >/dev/null; then
        # cri-dockerd does not keep its images in containerd's namespace k8s.io
        case $endpoint in *containerd*) client=ctr ;; esac
    fi
}

# Does the kubelet pull through another service than its runtime? ctr cannot reach that.
has_image_service() {
    [ "$(readlink -m "${image_endpoint#unix://}")" != "$(readlink -m "${endpoint#unix://}")" ]
}

# full_image_name IMAGE: complete a short name as containerd's CRI plugin does. ctr and registries accept only full names.
full_image_name() {
    local name="docker.io/$1"
    case $1 in */*) case ${1%%/*} in *.* | *:* | localhost) name=$1 ;; esac ;; esac
    case $name in docker.io/*/*) ;; docker.io/*) name=docker.io/library/${name#*/} ;; esac
    echo "$name"
}

# run_crictl SECONDS ARGUMENT…: SECONDS limits the whole command. crictl also limits each request except a pull, by default to 2 s,
# which a busy runtime exceeds.
run_crictl() {
    local seconds="$1"
    shift
    with_timeout "$seconds" crictl --timeout "$((20 * SLOWNESS))s" "$@" </dev/null
}

# run_image_client ARGUMENT…: run crictl, or `ctr images`, on the kubelet's endpoints.
run_image_client() {
    case $client in
        crictl) run_crictl 900 --runtime-endpoint "$endpoint" --image-endpoint "$image_endpoint" "$@" ;;
        ctr) with_timeout 900 ctr --address "${endpoint#unix://}" --namespace k8s.io images "$@" </dev/null ;;
    esac
}

# with_cri ENDPOINT SECONDS COMMAND…: run a function of cri.sh against that endpoint, and print its error, if any. It provides
# that function with `cri_socket`, the time limit `cri_seconds`, and a temporary directory `scratch`.
with_cri() {
    local cri_socket="${1#unix://}" cri_seconds="$2" cri_error='' scratch code
    shift 2
    scratch=$(mktemp -d "${PROBE_CACHE:-${UPGRADE_CP_KEEP:-/run}}/cri.XXXXXX") || return
    "$@"
    code=$?
    rm -rf "$scratch"
    print_lines "$cri_error"
    return "$code"
}

# has_image IMAGE: is it known to be on this node?
has_image() {
    case $client in
        crictl) run_image_client inspecti -q "$1" >/dev/null 2>&1 ;;
        ctr) set -- "$(full_image_name "$1")" && [ "$(run_image_client ls -q "name==$1" 2>/dev/null)" = "$1" ] ;;
        curl) with_cri "$image_endpoint" 20 cri_has_image "$1" >/dev/null ;;
        none) return 1 ;;
    esac
}

# missing_images IMAGE…: print those that are not known to be on this node, each after a space.
missing_images() {
    local image
    for image; do
        has_image "$image" || printf ' %s' "$image"
    done
}

# Does the kubelet's image service respond to curl, which may lack HTTP/2?
curl_reaches_runtime() {
    with_cri "$image_endpoint" 20 call_cri ImageService/ImageFsInfo >/dev/null
}

# Does the runtime respond to the client that find_runtime chose?
runtime_responds() {
    case $client in
        crictl) run_crictl 20 --runtime-endpoint "$endpoint" version ;;
        ctr) with_timeout 20 ctr --address "${endpoint#unix://}" version </dev/null ;;
        *) curl_reaches_runtime ;;
    esac >/dev/null 2>&1
}

# pull_image IMAGE: pull it through the CRI if possible. Sets `pull_log` to the file that has the output.
pull_image() {
    local hosts begun output
    pull_log=$UPGRADE_CP_KEEP/pull.out
    case $client in
        crictl) run_image_client pull "$1" ;;
        curl) with_cri "$image_endpoint" 900 cri_pull "$1" ;;
        none) echo "the kubelet's runtime endpoint is not a Unix socket, and crictl is not installed" && false ;;
        ctr)
            # ctr takes twice the CPU time, because every layer passes through it. But curl may lack HTTP/2.
            begun=$(seconds_since_boot)
            with_cri "$image_endpoint" 900 cri_pull "$1" && return
            # A registry that stalls would stall ctr too.
            [ $(($(seconds_since_boot) - begun)) -lt $((300 * SLOWNESS)) ] || return 1
            # ctr does not use the CRI plugin's mirrors by itself
            hosts=$(hosts_directories | while read -r hosts; do [ ! -d "$hosts" ] || echo "$hosts"; done | head -n 1)
            output=$(run_image_client pull ${hosts:+--hosts-dir "$hosts"} "$(full_image_name "$1")" 2>&1) && return
            # ctr lacks the runtime's login, so its error would hide the real cause.
            curl_reaches_runtime || print_lines "$output"
            false
            ;;
    esac >"$pull_log" 2>&1
}

# Export the proxy variables of the container runtime's process. Their credentials never leave the node.
export_runtime_proxies() {
    local runtime_pid proxy value
    # root's process in the node's mount namespace, not a pod's process of the same name
    runtime_pid=$(pgrep -xo -u 0 --ns $$ --nslist mnt containerd || pgrep -xo -u 0 --ns $$ --nslist mnt crio) || return 0
    for proxy in HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy; do
        value=$(tr '\0' '\n' <"/proc/$runtime_pid/environ" 2>/dev/null | sed -n "s/^$proxy=//p" | head -n 1)
        [ -z "$value" ] || export "$proxy=$value"
    done
    # curl ignores the upper-case HTTP_PROXY
    if [ -n "${HTTP_PROXY:-}" ] && [ -z "${http_proxy:-}" ]; then
        export "http_proxy=$HTTP_PROXY"
    fi
}
