# What a kubeadm would write for this control plane.
# kubeadm's dry run writes into a memory that dies with the processes which use it, and finds /etc/kubernetes read-only.

include programs own-apiserver kubeadm-configuration

manifests=/etc/kubernetes/manifests
patches=/etc/kubernetes/patches

# cluster_configuration SERVER: print the text of the ConfigMap kubeadm-config, from JSON with one key in each line.
cluster_configuration() {
    local asked answer
    asked=$1/api/v1/namespaces/kube-system/configmaps/kubeadm-config
    answer=$(ask_apiserver kubelet.conf "$asked?pretty=true" 8)
    if [ "$(printf '%s\n' "$answer" | tail -n 1)" != 200 ]; then
        echo "$asked answered $(printf '%s\n' "$answer" | tail -n 1)" >&2
        return 1
    fi
    printf '%s\n' "$answer" | sed -n 's/^ *"ClusterConfiguration": "\(.*\)",\{0,1\}$/\1/p' | head -n 1 | awk '
        {
            while (match($0, /\\./)) {
                printf "%s", substr($0, 1, RSTART - 1)
                escaped = substr($0, RSTART + 1, 1)
                $0 = substr($0, RSTART + 2)
                if (escaped == "u") {
                    if ($0 !~ /^00[2-7]/) exit 1
                    high = index("01234567", substr($0, 3, 1)) - 1
                    low = index("0123456789abcdef", tolower(substr($0, 4, 1))) - 1
                    escaped = sprintf("%c", 16 * high + low)
                    $0 = substr($0, 5)
                }
                printf "%s", escaped == "n" ? "\n" : escaped == "t" ? "\t" : escaped
            }
            print
        }
    '
}

# Print where this node's API server is found: kubeadm reads it off the same annotation.
endpoint_of() {
    sed -n 's/^ *kubeadm\.kubernetes\.io\/kube-apiserver\.advertise-address\.endpoint: *//p' "$1" | head -n 1 | tr -d "\"'"
}

# kubeadm gives the components the proxies of its environment, which is that of a unit while it upgrades. A value that
# systemd writes for a shell ($'10.0.0.0/8,*.local') is not read.
proxies() {
    # shellcheck disable=SC2154 # who sources this sets it
    printf '%s\n' "$environment" | grep -iE '^[a-z_]*_proxy=([^ $][^ ]*)?$'
}

# Print the name of etcd's member, which kubeadm calls like the node; the other manifests do not hold it.
node_name() {
    local found
    found=$(sed -n "s/^ *- [\"']\{0,1\}--name=\([a-z0-9.-]*\).*/\1/p" "$manifests/etcd.yaml" 2>/dev/null | head -n 1)
    printf '%s' "${found:-node}"
}

# Set `address` and `port` of this node's API server; return 1 after saying why that is impossible.
find_endpoint() {
    local advertised
    advertised=$(endpoint_of "$manifests/kube-apiserver.yaml")
    port=${advertised##*:}
    address=$(printf '%s' "${advertised%:*}" | tr -d '[]')
    case $port in '' | *[!0-9]*) echo "no endpoint is annotated in $manifests/kube-apiserver.yaml" >&2 && return 1 ;; esac
    case $address in '' | *[!0-9a-f.:]*)
        echo "the endpoint annotated in $manifests/kube-apiserver.yaml is $advertised" >&2
        return 1
        ;;
    esac
}

init_configuration() {
    echo "apiVersion: $api"
    echo "kind: InitConfiguration"
    echo "nodeRegistration: {name: '$(node_name)'}"
    echo "localAPIEndpoint: {advertiseAddress: '$address', bindPort: $port}"
    [ ! -d "$patches" ] || echo "patches: {directory: $patches}"
    echo ---
}

# render KUBEADM PROXIES: print `rendered COMPONENT BASE64` for each manifest that this kubeadm writes from `configuration`; etcd's
# only where this node runs one. PROXIES are words of its environment.
render() {
    local api phases
    api=$(configuration_version "$1")
    if [ -z "$api" ]; then
        echo "$1 does not say which configuration it reads" >&2
        return 1
    fi
    phases='control-plane all'
    [ ! -f "$manifests/etcd.yaml" ] || phases="$phases,etcd local"
    # shellcheck disable=SC2016,SC2086 # it is the shell inside that sees its variables; a list of words
    { init_configuration && printf '%s\n' "$configuration"; } | unshare --mount /bin/sh -c '
        mount -t tmpfs -o mode=700 tmpfs /tmp && mount -o bind,ro /etc/kubernetes /etc/kubernetes || exit
        cat >/tmp/configuration
        phases=$1,
        shift
        while [ -n "$phases" ]; do
            if ! timeout -k 1 12 "$@" init phase ${phases%%,*} --dry-run --config /tmp/configuration >/tmp/said 2>&1 </dev/null; then
                grep -v "To see the stack trace" /tmp/said | tail -n 3 >&2
                exit 1
            fi
            phases=${phases#*,}
        done
        for file in /tmp/rendered/*.yaml; do
            [ -f "$file" ] || { echo "it has written no manifest" >&2; exit 1; }
            name=${file##*/}
            printf "rendered %s %s\n" "${name%.yaml}" "$(base64 -w 0 "$file")"
        done
    ' sh "$phases" env -i "PATH=$PATH" KUBEADM_INIT_DRYRUN_DIR=/tmp/rendered $2 "$1"
}
