# Render this control plane's files with a dry run of kubeadm. The plan, the trial and the upgrade all use this,
# so they give kubeadm the same configuration and environment.
#
# The functions share these variables: `server` is the URL of this node's API server, `address` and `port` are its advertised endpoint,
# and `configuration` is the YAML text of kubeadm's ClusterConfiguration. The argument KUBEADM is the binary to run, and PATCHES is a
# directory of kubeadm patches, which need not exist.

include node-binaries local-apiserver saved-objects static-pod common kubeconfig probe-cache yaml time-limits

patches=/etc/kubernetes/patches

# cluster_configuration SERVER: print the ClusterConfiguration in the ConfigMap kubeadm-config, decoded from its JSON string.
cluster_configuration() (
    call_api kubelet.conf "$1$config_maps/kubeadm-config?pretty=true" || die "$1$config_maps/kubeadm-config answered $code"
    # The response has a line such as `"ClusterConfiguration": "apiServer: {}\napiVersion: …",`. While its escapes are decoded, \x01
    # replaces each escaped backslash, so that none is decoded twice.
    text=$(printf '%s\n' "$answer" | sed -n 's/^ *"ClusterConfiguration": "\(.*\)",\{0,1\}$/\1/p' | head -n 1 |
        sed 's/\\\\/\x01/g; s/\\n/\n/g; s/\\r/\r/g; s/\\t/\t/g; s/\\"/"/g; s/\\u003c/</g; s/\\u003e/>/g; s/\\u0026/\&/g')
    case $text in *\\*) die "the ConfigMap kubeadm-config contains a control character" ;; esac
    printf '%s\n' "$text" | sed 's/\x01/\\/g'
)

# Set `address` and `port` of this node's API server from the annotation that kubeadm reads too; or print why not and return 1.
find_endpoint() {
    local advertised
    advertised=$(cached advertised-endpoint \
        manifest_value kube-apiserver 'annotation kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint')
    port=${advertised##*:}
    address=$(printf '%s' "${advertised%:*}" | tr -d '[]')
    printf '%s\n' "$address $port" | grep -Exq '[0-9a-f.:]+ [0-9]+' && return
    echo "no endpoint is annotated in $manifests/kube-apiserver.yaml${advertised:+, only $advertised}" >&2
    return 1
}

# load_configuration: set `configuration` from the API server at `server`, and `address` and `port`; or print why not and return 1.
load_configuration() {
    configuration=$(cached cluster-configuration cluster_configuration "$server") && find_endpoint
}

# configuration_value PATH: print a scalar of `configuration`.
configuration_value() {
    printf '%s\n' "$configuration" | yaml_value - "$1"
}

# set_configured_version VERSION: set kubernetesVersion in `configuration`. Returns 1 if that is not possible.
set_configured_version() {
    configuration=$(printf '%s\n' "$configuration" |
        parse_yaml - 'END { if (id = find(parse(), "kubernetesVersion")) change(id, version); print_changed() }' -v version="$1")
}

# read_configuration VERSION: wait for this node's API server, and load the configuration for that version or fail the action.
read_configuration() {
    local errors="$UPGRADE_CP_KEEP/kubeadm.errors"
    await_apiserver
    load_configuration 2>"$errors" || fail "cannot read kubeadm-config on this node: $(cat "$errors")" "$fix_apiserver"
    set_configured_version "$1" || fail "cannot change kubernetesVersion in kubeadm-config, which has unusual YAML syntax" \
        "write it as plain YAML with 'kubectl -n kube-system edit cm kubeadm-config'; ${abort_first-}plan again"
}

# Print systemd's proxy variables if this control plane uses a proxy. kubeadm copies them from its environment into manifests.
proxy_variables() {
    if manifest_value kube-apiserver env | grep -qi '_proxy$'; then
        systemd_environment | grep -iE '^[a-z_]*_proxy=' | sed "s/=[$]'\(.*\)'\$/=\1/"
    fi
}

# with_proxies COMMAND…: run it in a clean environment that has the variables from proxy_variables.
with_proxies() {
    local variable
    while IFS= read -r variable; do
        [ -z "$variable" ] || set -- "$variable" "$@"
    done <<END
$(cached proxy-variables proxy_variables)
END
    env -i "PATH=$PATH" HOME=/root LC_ALL=C "SLOWNESS=$SLOWNESS" "$@"
}

# kubeadm_input PATCHES: print a file for `kubeadm init --config`: an InitConfiguration for this node, followed by `configuration`. The
# node's name is taken from etcd's manifest, the only one that contains it. Without that, the name is `kubernetes`, which adds no SAN to
# the API server's certificate.
kubeadm_input() {
    echo "apiVersion: $(configuration_value apiVersion)"
    echo "kind: InitConfiguration"
    echo "nodeRegistration: {name: '$(cached etcd-name manifest_flag etcd name | grep -Ex '[a-z0-9.-]+' || echo kubernetes)'}"
    echo "localAPIEndpoint: {advertiseAddress: '$address', bindPort: $port}"
    [ ! -d "$1" ] || echo "patches: {directory: $1/}"
    printf '%s\n' --- "$configuration"
}

# kubeadm_dry_run KUBEADM PATCHES ARGUMENT…: run `kubeadm init phase ARGUMENT…` on `configuration`. Print its output, then `rendered
# COMPONENT BASE64` for each manifest that it has written. Returns its exit code.
#
# kubeadm runs in a private mount namespace, where /etc/kubernetes is a tmpfs with links to a read-only mount of the real directory. That
# allows adding a super-admin.conf, which kubeadm requires with an external CA, and which joined control planes do not have.
kubeadm_dry_run() {
    local binary="$1" input
    input=$(kubeadm_input "$2")
    shift 2
    # shellcheck disable=SC2016 # the inner shell expands these variables
    printf '%s\n' "$input" | with_proxies unshare --mount /bin/sh -c '
        mount -t tmpfs -o mode=700 tmpfs /tmp && mkdir /tmp/node /tmp/rendered && cat >/tmp/configuration &&
            mount -o bind,ro /etc/kubernetes /tmp/node && mount -t tmpfs tmpfs /etc/kubernetes || exit
        ln -s /tmp/node/* /etc/kubernetes/
        for entry in /tmp/node/*; do
            [ ! -h "$entry" ] || { rm "/etc/kubernetes/${entry##*/}" && cp -P "$entry" /etc/kubernetes/; }
        done
        [ -e /etc/kubernetes/super-admin.conf ] || ln -sf admin.conf /etc/kubernetes/super-admin.conf
        export GOGC=400 GOMAXPROCS=1 # saves CPU time in such a short run
        KUBEADM_INIT_DRYRUN_DIR=/tmp/rendered timeout -k 1 "$((20 * SLOWNESS))" \
            "$@" --config /tmp/configuration 2>/tmp/errors </dev/null
        code=$?
        if [ "$code" != 0 ]; then
            grep -v "To see the stack trace" /tmp/errors | tail -n 3 >&2
            exit "$code"
        fi
        # kubeadm before v1.32 creates a subdirectory
        find /tmp/rendered -name "*.yaml" | sort | while read -r file; do
            name=${file##*/}
            echo "rendered ${name%.yaml} $(base64 -w 0 "$file")"
        done
    ' sh "$binary" init phase "$@"
    report_timeout "$?" 20 kubeadm
}

# render_manifests KUBEADM PATCHES: print `rendered COMPONENT BASE64` for each manifest; etcd's only if this node runs it.
render_manifests() {
    local output
    output=$(kubeadm_dry_run "$1" "$2" control-plane all --dry-run &&
        { [ ! -f "$manifests/etcd.yaml" ] || kubeadm_dry_run "$1" "$2" etcd local --dry-run; }) || return
    if ! printf '%s\n' "$output" | grep '^rendered '; then
        echo "kubeadm did not write any manifest" >&2
        return 1
    fi
}

# render_into KUBEADM PATCHES DIRECTORY: write the rendered manifests to the directory, or fail the action.
render_into() {
    local errors="$UPGRADE_CP_KEEP/kubeadm.errors" output component text
    output=$(render_manifests "$1" "$2" 2>"$errors") ||
        fail_with_code "$?" "kubeadm cannot render this node's manifests: $(tr '\n' ' ' <"$errors")" \
            "fix that in kubeadm-config or /etc/kubernetes/patches, then apply again"
    printf '%s\n' "$output" | while read -r _ component text; do
        mkdir -p "$3" && printf '%s' "$text" | base64 -d >"$3/$component.yaml" || exit
    done || fail_to_write "$3"
}
