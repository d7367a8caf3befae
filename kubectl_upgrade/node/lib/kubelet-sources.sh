# What kubeadm makes a kubelet's settings from. A prepared worker may wait for days, and somebody may correct these meanwhile.

include kubeconfig

# Print a line for this node's files, and one for kubelet-config if the API answers.
kubelet_sources() {
    local conf map
    find -L /etc/kubernetes/patches /var/lib/kubelet/kubeadm-flags.env -type f -exec sha256sum {} + 2>/dev/null | sort | sha256sum
    conf=/etc/kubernetes/kubelet.conf
    map=/api/v1/namespaces/kube-system/configmaps/kubelet-config
    if other_login "$conf"; then
        as_kubelet get "--raw=$map"
    else
        curl_as "$conf" --max-time 5 "$(kubeconfig_value "$conf" server)$map"
    fi | sed -n 's/.*"resourceVersion": *"\([^"]*\)".*/kubelet-config \1/p'
}

# sources_changed FILE: are they others than those that it has?
sources_changed() {
    [ ! -e "$1" ] || kubelet_sources | grep -Fxqv -f "$1"
}
