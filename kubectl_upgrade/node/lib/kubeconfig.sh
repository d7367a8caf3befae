# Read a kubeconfig on this node and call the API as its user.

include common

# shellcheck disable=SC2034 # not every script uses it
config_maps=/api/v1/namespaces/kube-system/configmaps

# kubeconfig_value FILE KEY: print the value of a key, without quotes.
kubeconfig_value() {
    awk -v key="$2" 'sub("^ *" key ": *[\"\047]?", "") { sub(/["\047 ].*/, ""); print; exit }' "$1" 2>/dev/null </dev/null || true
}

# kubeconfig_pem FILE NAME: print the PEM that is embedded as NAME-data, or else the file that NAME points to, as client-go does.
kubeconfig_pem() {
    local pem_data
    pem_data=$(kubeconfig_value "$1" "$2-data")
    if [ -n "$pem_data" ]; then
        printf '%s' "$pem_data" | base64 -d
    else
        cat -- "$(kubeconfig_value "$1" "$2")"
    fi 2>/dev/null
}

# lacks_client_certificate FILE: does this kubeconfig authenticate with a token or a credential plugin? curl_as cannot use those.
lacks_client_certificate() {
    ! grep -qs client-certificate "$1" && grep -Eqs '(^|[ {,-])(exec|token|tokenFile):' "$1"
}

# kubectl_as_kubelet ARGUMENT…: run kubectl with kubelet.conf, however that authenticates.
kubectl_as_kubelet() {
    timeout "$((10 * SLOWNESS))" kubectl --kubeconfig=/etc/kubernetes/kubelet.conf --request-timeout="$((8 * SLOWNESS))s" "$@" 2>&1 </dev/null
}

# curl_as FILE ARGUMENT…: run curl with the client certificate and CA of a kubeconfig. They are passed through pipes, so that an
# embedded key is never written to disk. Uses admin.conf if the kubeconfig has no client certificate.
curl_as() {
    local kubeconfig="$1"
    shift
    ! lacks_client_certificate "$kubeconfig" || kubeconfig=/etc/kubernetes/admin.conf
    kubeconfig_pem "$kubeconfig" certificate-authority | {
        kubeconfig_pem "$kubeconfig" client-certificate | {
            kubeconfig_pem "$kubeconfig" client-key |
                curl -q --silent --show-error --noproxy '*' \
                    --cacert /dev/fd/3 --cert /dev/fd/4 --key /dev/fd/0 "$@" 2>&1
        } 4<&0
    } 3<&0
}

# call_api KUBECONFIG CURL_ARGUMENT…: send a request with kubelet.conf or admin.conf. Sets `code` to the HTTP status, which is 000
# without a response, and `answer` to the body or to curl's error. Returns 1 unless the request has succeeded.
call_api() {
    local kubeconfig="/etc/kubernetes/$1" newline='
'
    shift
    # The user agent becomes the field manager of a write. For curl's own, the API server would also indent its JSON.
    answer=$(curl_as "$kubeconfig" --user-agent upgrade-cp \
        --connect-timeout "$((3 * SLOWNESS))" --max-time "$((8 * SLOWNESS))" --write-out '\n%{http_code}' "$@")
    code=${answer##*"$newline"}
    answer=$(printf '%s' "${answer%"$code"}")
    [ "$code" = 200 ] || [ "$code" = 201 ]
}
