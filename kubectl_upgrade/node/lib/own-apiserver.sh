# Ask the API server on this node, on its own address.

include kubeconfig

# Print its URL, as its manifest says; return 1 after saying why there is none.
own_apiserver() {
    local apiserver_manifest address port
    apiserver_manifest=/etc/kubernetes/manifests/kube-apiserver.yaml
    if [ ! -e "$apiserver_manifest" ]; then
        echo "no $apiserver_manifest on this node" >&2
        return 1
    fi
    address=$(own_apiserver_flag advertise-address)
    port=$(own_apiserver_flag secure-port)
    case $address in
        '') echo "no --advertise-address in $apiserver_manifest" >&2 && return 1 ;;
        *:*) address="[$address]" ;;
    esac
    echo "https://$address:${port:-6443}"
}

own_apiserver_flag() {
    sed -n "s/^ *- --$1=//p" "$apiserver_manifest" | head -n 1
}

# ask_apiserver USER URL SECONDS: print the answer's body, then its HTTP code on a line of its own. USER is kubelet.conf
# or admin.conf. The kubelet's user may read kubeadm-config, /readyz and /version; only an administrator /metrics.
# apiserver-kubelet-client.crt has no such rights since kubeadm 1.33.12, 1.34.8, 1.35.5 and 1.36.1.
ask_apiserver() {
    curl_as "/etc/kubernetes/$1" --connect-timeout 3 --max-time "$3" --write-out '\n%{http_code}' "$2"
}
