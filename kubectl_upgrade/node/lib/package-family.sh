# Which package manager kubeadm and kubelet belong to on this node, and which of its sources serve Kubernetes.

# the packages of Kubernetes
# shellcheck disable=SC2034 # for the files that use this library
ours='kubeadm kubelet kubectl cri-tools kubernetes-cni'

# Sets `family` to apt, dnf or zypper; 1 when neither of the two is a package.
find_family() {
    if dpkg-query -W -f '${db:Status-Status}\n' kubeadm kubelet 2>/dev/null | grep -qx installed; then
        family=apt
    elif ! rpm -q --qf '%{NAME}\n' kubeadm kubelet 2>/dev/null | grep -Eqx 'kubeadm|kubelet'; then
        return 1
    elif command -v zypper >/dev/null && { [ ! -d /etc/yum.repos.d ] || ! command -v dnf >/dev/null; }; then
        family=zypper # where SUSE has a dnf as well, it has no repositories
    elif command -v dnf >/dev/null; then
        family=dnf
    else
        return 1
    fi
}

# One line for each address in use that is split by minor: FILE, the address up to the minor, v1.N.
kubernetes_sources() {
    case $family in
        apt) apt_sources ;;
        *) rpm_sources ;;
    esac
}
