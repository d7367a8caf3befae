#!/bin/sh
# How this node's kubelet is configured, and how the kubeadm that is installed here would configure it now.

include container-runtime programs render-kubelet

config=/var/lib/kubelet/config.yaml
if [ ! -f "$config" ]; then
    echo "no $config on this node" >&2
    exit 1
fi
patches=/etc/kubernetes/patches
[ -d "$patches" ] || patches=
if rendered=$(render_kubelet kubeadm ${patches:+--patches "$patches"}); then
    rendered="rendered $(printf '%s\n' "$rendered" | base64 -w 0)"
else
    rendered="unknown kubeadm does not say what it would write: $(printf '%s' "$rendered" | tr '\n' ' ')"
fi
# all at once: no value shall stand beside a reason why the others are not known
printf '%s\n' "config $(base64 -w 0 "$config")" "changed $(stat -c %Y "$config")" "$rendered"
echo "runtime $(runtime_endpoint)"
