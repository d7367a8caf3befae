# The inputs from which kubeadm generates a kubelet's configuration. They may change while a prepared worker waits for its upgrade.

include kubeconfig

# Print a hash of this node's inputs, and the resourceVersion of kubelet-config if the API answers.
kubelet_sources() {
    local conf=/etc/kubernetes/kubelet.conf
    find -L /etc/kubernetes/patches /var/lib/kubelet/kubeadm-flags.env -type f -exec sha256sum {} + 2>/dev/null | sort | sha256sum
    if lacks_client_certificate "$conf"; then
        kubectl_as_kubelet get "--raw=$config_maps/kubelet-config"
    else
        curl_as "$conf" --max-time "$((5 * SLOWNESS))" "$(kubeconfig_value "$conf" server)$config_maps/kubelet-config"
    fi | sed -n 's/.*"resourceVersion": *"\([^"]*\)".*/kubelet-config \1/p'
}

# sources_changed FILE: do the inputs differ from those recorded there?
sources_changed() {
    [ ! -e "$1" ] || kubelet_sources | grep -Fxqv -f "$1"
}
