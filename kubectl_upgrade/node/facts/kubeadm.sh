# The files that kubeadm has created on this node, and the versions of the installed binaries.

include node-binaries

exists() {
    if [ -e "$1" ]; then echo yes; else echo no; fi
}

# version_of BINARY ARGUMENT…: run it with a time limit.
version_of() {
    timeout "$((10 * SLOWNESS))" "$@" </dev/null && return
    [ "$?" != 124 ] || die "$1 did not print its version within $((10 * SLOWNESS)) s: is this node very busy?"
    exit 1
}

kubeadm=none kubelet=none patches=none
! command -v kubeadm >/dev/null || kubeadm=$(version_of kubeadm version -o short) || exit 1
binary=$(kubelet_binary)
[ ! -x "$binary" ] || is_kubelet_wrapper "$binary" || kubelet=$(version_of "$binary" --version) || exit 1
[ -z "$(ls -A /etc/kubernetes/patches 2>/dev/null)" ] || patches=standard
echo "initialised $(exists /etc/kubernetes/kubelet.conf)"
echo "control-plane $(exists /etc/kubernetes/manifests/kube-apiserver.yaml)"
echo "kubeadm $kubeadm"
echo "kubelet ${kubelet#Kubernetes }"
echo "patches $patches"
echo "admin-conf $(exists /etc/kubernetes/admin.conf)"
[ ! -e /var/lib/kubelet/instance-config.yaml ] || echo "instance-config yes"
