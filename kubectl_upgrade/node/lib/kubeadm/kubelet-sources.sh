# The inputs from which kubeadm generates a kubelet's configuration. They may change while a prepared worker waits for its upgrade.

include kubeconfig

# Print the ConfigMap kubelet-config as JSON, or an error.
kubelet_config_map() {
    local conf=/etc/kubernetes/kubelet.conf
    if lacks_client_certificate "$conf"; then
        kubectl_as_kubelet get "--raw=$config_maps/kubelet-config"
    else
        curl_as "$conf" --max-time "$((5 * SLOWNESS))" "$(kubeconfig_value "$conf" server)$config_maps/kubelet-config"
    fi
}

# Print a hash of this node's inputs, and the resourceVersion of kubelet-config if the API answers.
kubelet_sources() {
    find -L /etc/kubernetes/patches /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env \
        -type f -exec sha256sum {} + 2>/dev/null | sort | sha256sum
    kubelet_config_map | sed -n 's/.*"resourceVersion": *"\([^"]*\)".*/kubelet-config \1/p'
}

# sources_changed FILE: does kubelet_sources now print a line that is not in FILE, its earlier output? Also true if FILE is missing.
sources_changed() {
    [ ! -e "$1" ] || kubelet_sources | grep -Fxqv -f "$1"
}
