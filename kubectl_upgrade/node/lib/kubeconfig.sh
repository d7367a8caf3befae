# Read a kubeconfig on this node and call the API as its user.

# kubeconfig_value FILE KEY: print the value of a key, without quotes.
kubeconfig_value() {
    sed -n "s/^ *$2: *[\"']\{0,1\}\([^\"' ]*\).*/\1/p" "$1" 2>/dev/null | head -n 1
}

# kubeconfig_pem FILE NAME: print the PEM text that the kubeconfig embeds as NAME-data, else that of the file NAME. Where
# it has both, every client uses what is embedded.
kubeconfig_pem() {
    local pem_data
    pem_data=$(kubeconfig_value "$1" "$2-data")
    if [ -n "$pem_data" ]; then
        printf '%s' "$pem_data" | base64 -d
    else
        cat -- "$(kubeconfig_value "$1" "$2")"
    fi 2>/dev/null
}

# other_login FILE: does this kubeconfig log in without a certificate, by a token or a credential plugin? curl cannot do that.
other_login() {
    ! grep -qs client-certificate "$1" && grep -Eqs '(^|[ {,-])(exec|token|tokenFile):' "$1"
}

# as_kubelet ARGUMENT…: run kubectl with kubelet.conf, whatever its login.
as_kubelet() {
    timeout 10 kubectl --kubeconfig=/etc/kubernetes/kubelet.conf --request-timeout=8s "$@" 2>&1 </dev/null
}

# curl_as FILE ARGUMENT…: run curl with the client certificate and the authority of a kubeconfig. They reach curl through
# pipes: an embedded key is never written to a file. In place of a kubelet with another login, the administrator of that
# control plane asks.
curl_as() {
    local kubeconfig="$1"
    shift
    ! other_login "$kubeconfig" || kubeconfig=/etc/kubernetes/admin.conf
    kubeconfig_pem "$kubeconfig" certificate-authority | {
        kubeconfig_pem "$kubeconfig" client-certificate | {
            kubeconfig_pem "$kubeconfig" client-key |
                curl -q --silent --show-error --noproxy '*' \
                    --cacert /dev/fd/3 --cert /dev/fd/4 --key /dev/fd/0 "$@" 2>&1
        } 4<&0
    } 3<&0
}
