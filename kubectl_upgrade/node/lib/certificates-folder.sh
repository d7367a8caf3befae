# Where kubeadm keeps the certificates of this control plane.

# Print certificatesDir of kubeadm's ClusterConfiguration, which kubeadm mounts into the API server as k8s-certs.
certificates_folder() {
    local folder
    folder=$(awk '
        $2 == "mountPath:" { folder = $3 }
        $1 == "name:" && $2 == "k8s-certs" && folder { gsub(/["\047]/, "", folder); print folder; exit }
    ' /etc/kubernetes/manifests/kube-apiserver.yaml 2>/dev/null)
    echo "${folder:-/etc/kubernetes/pki}"
}
