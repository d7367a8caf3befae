# The kubelet's config.yaml that kubeadm has written on this node (`config`), and what the installed kubeadm would write there now
# (`rendered`), both in base64. `instead` is the content of the file that the kubelet reads, if that is another one. `changed` is
# the modification time of the file that it reads, and `patch` lists the patches that are newer.
# `runtime` is the endpoint of the container runtime.

include common container-runtime kubelet-args kubelet-config kubelet-files node-binaries render-kubelet

load_kubelet_flags
config=$(kubelet_flag config)
[ -f "$config" ] || die "the kubelet's configuration file $config does not exist"
patches=/etc/kubernetes/patches
[ -d "$patches" ] || patches=
if rendered=$(render_kubelet kubeadm ${patches:+--patches "$patches"}); then
    echo "rendered $(printf '%s\n' "$rendered" | base64 -w 0)"
else
    echo "unknown kubeadm does not say what it would write: $(printf '%s' "$rendered" | tr '\n' ' ')"
fi
echo "config $(base64 -w 0 "$kubeadm_kubelet_config" 2>/dev/null)"
kubelet_reads_kubeadm_config || echo "instead $(base64 -w 0 "$config")"
echo "changed $(stat -L -c %Y "$config")"
[ -z "$patches" ] || find -L "$patches" -name 'kubeletconfiguration*' -newer "$config" 2>/dev/null | print_files patch
echo "runtime $(runtime_endpoint)"
