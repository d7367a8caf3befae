# Give a kubelet a new client certificate without the API. The kubelet rotates it like any other.

include repair repair-key-type repair-messages kubelet-config pem kubeconfig

# issue_kubelet_certificate NODE: on a control plane, print a certificate and its key. Needs `scratch`, which is in memory.
issue_kubelet_certificate() {
    local node="$1" output
    rm -f "$scratch/kubelet.conf"
    if write_offline_config "$scratch/kubeadm.yaml" "$node"; then
        set -- --config "$scratch/kubeadm.yaml"
    else
        set -- --node-name "$node" --cert-dir "$(certificates_directory)" --kubernetes-version "$(kubeadm version -o short </dev/null)" \
            --apiserver-advertise-address "$(manifest_flag kube-apiserver advertise-address)"
    fi
    output=$(kubeadm init phase kubeconfig kubelet --kubeconfig-dir "$scratch" "$@" 2>&1 </dev/null) ||
        fail "kubeadm cannot issue a certificate for the kubelet of $node: $(printf '%s' "$output" | one_line)" "$fix_error_above" >&2
    kubeconfig_pem "$scratch/kubelet.conf" client-certificate && kubeconfig_pem "$scratch/kubelet.conf" client-key
}

# install_kubelet_certificate FILE: make it the kubelet's current certificate. The old one stays in the same directory.
install_kubelet_certificate() {
    local directory current now conf=/etc/kubernetes/kubelet.conf
    if [ -z "$(first_certificate <"$1")" ] || ! grep -q '^-----END .*PRIVATE KEY' "$1"; then
        fail "the kubelet's new certificate is incomplete" "apply again"
    fi
    directory=$(kubelet_flag cert-dir) || directory=/var/lib/kubelet/pki
    current=$directory/kubelet-client-current.pem
    now=$(date +%Y-%m-%d-%H-%M-%S)
    { mkdir -p "$directory" && cp "$1" "$directory/kubelet-client-$now.pem" &&
        { [ -h "$current" ] || [ ! -e "$current" ] || cp -p "$current" "$current.before-repair-$now"; } &&
        ln -sf "$directory/kubelet-client-$now.pem" "$current.new" && commit_file "$current.new" "$current"; } || fail_to_write "$directory"
    # An embedded certificate is never rotated, which is a common reason for it to expire.
    if lacks_client_certificate "$conf"; then
        return 0
    fi
    if [ -n "$(kubeconfig_value "$conf" client-certificate-data)" ] ||
        [ "$(kubeconfig_value "$conf" client-certificate)" != "$current" ]; then
        with_client_certificate "$conf" "$current" >/dev/null || fail "cannot change the client certificate in $conf" \
            "set client-certificate and client-key of its current user to $current by hand, then apply again"
        cp -p "$conf" "$conf.before-repair-$now" || fail_to_write "$conf.before-repair-$now"
        replace_file "$conf" with_client_certificate - "$current"
    fi
}
