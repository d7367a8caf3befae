# Install this `version` of kubeadm, kubelet and kubectl on a node as Kubernetes' documentation says.
# shellcheck disable=SC2154 # the lab sets it
set -eu
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
# keeps the flags that the lab has written to /etc/default/kubelet
apt-get install -y -qq -o Dpkg::Options::=--force-confold "kubelet=$version-*" "kubeadm=$version-*" "kubectl=$version-*"
apt-mark hold kubelet kubeadm kubectl
systemctl enable kubelet
systemctl start kubelet
