# Health and version of each etcd endpoint of this node's API server, queried with that API server's credentials. Also
# `authenticates URL` if etcd requires a user, and `tools URL` if binaries of its minor are installed on this node.

include common etcd-external etcd-health etcd-member static-pod

get() {
    etcd_curl "$@" | one_line 300
}

manifest=$manifests/kube-apiserver.yaml
[ -e "$manifest" ] || die "no $manifest on this node"
etcd_endpoints "$manifest" | grep -q . || die "no --etcd-servers in $manifest"
use_credentials_of "$manifest"

etcd_endpoints "$manifest" | while read -r url; do
    answer=$(get "$url/version")
    printf 'endpoint %s\nhealth %s\nversion %s\n' "$url" "$(etcd_health "$url" | one_line 300)" "$answer"
    version=$(printf '%s' "$answer" | sed -n 's/.*"etcdserver":"\([0-9.]*\).*/\1/p')
    [ -n "$version" ] || continue
    # With authentication enabled, the gateway refuses a certificate that names a user, and a request that names none.
    case $(get "$url/v3/auth/status" --data '{}') in
        *'"enabled":true'* | *CommonName* | *'user name'*) printf 'authenticates %s\n' "$url" ;;
    esac
    if installed_etcd "$version" >/dev/null; then
        printf 'tools %s\n' "$url"
    fi
done
