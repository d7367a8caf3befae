# The files that kubeadm has created on this node, and the versions of the installed binaries.

include common node-binaries

exists() {
    if [ -e "$1" ]; then echo yes; else echo no; fi
}

kubeadm=none kubelet=none patches=none
if command -v kubeadm >/dev/null; then
    kubeadm=$(kubeadm_version) || exit 1
fi
binary=$(kubelet_binary)
if [ -x "$binary" ] && ! is_kubelet_wrapper "$binary"; then
    kubelet=$(run_go 10 "$binary" --version) || exit 1
fi
[ -z "$(ls -A /etc/kubernetes/patches 2>/dev/null)" ] || patches=standard
echo "initialised $(exists /etc/kubernetes/kubelet.conf)"
echo "control-plane $(exists /etc/kubernetes/manifests/kube-apiserver.yaml)"
echo "kubeadm $kubeadm"
echo "kubelet ${kubelet#Kubernetes }"
echo "patches $patches"
echo "admin-conf $(exists /etc/kubernetes/admin.conf)"
[ ! -e /var/lib/kubelet/instance-config.yaml ] || echo "instance-config yes"
