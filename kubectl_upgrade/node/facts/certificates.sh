# The certificates of kubeadm and of the kubelet on this node: the first one in each file, as DER in base64. No key is printed.
#   authority NAME yes|no BASE64   a CA, and whether its private key is on this node
#   certificate NAME CA BASE64     CA is the name of the CA with which kubeadm renews it, or `-` for the kubelet's
#   kubelet-serving BASE64         the kubelet's serving certificate, unless the kubelet requests it from the cluster
#   now SECONDS                    the node's clock

include static-pod kubeconfig kubelet-config pem common

# print_certificate NAME CA BASE64
print_certificate() {
    [ -n "$3" ] || die "no certificate can be read in the file of $1"
    echo "certificate $1 $2 $3"
}

print_kubeadm_certificates() {
    local pki name has_key found pair file
    pki=$(certificates_directory)
    [ -e "$pki/apiserver.crt" ] || die "no $pki/apiserver.crt on this node"
    for name in ca front-proxy-ca etcd/ca; do
        [ -e "$pki/$name.crt" ] || continue
        has_key=no
        [ ! -e "$pki/$name.key" ] || has_key=yes
        found=$(first_certificate <"$pki/$name.crt")
        [ -n "$found" ] || die "no certificate can be read in $pki/$name.crt"
        echo "authority $name $has_key $found"
    done
    # what kubeadm renews, and with which CA (cmd/kubeadm/app/phases/certs/certlist.go)
    for pair in apiserver:ca apiserver-kubelet-client:ca front-proxy-client:front-proxy-ca apiserver-etcd-client:etcd/ca \
        etcd/server:etcd/ca etcd/peer:etcd/ca etcd/healthcheck-client:etcd/ca; do
        file=$pki/${pair%:*}.crt
        [ ! -e "$file" ] || print_certificate "${pair%:*}" "${pair#*:}" "$(first_certificate <"$file")"
    done
    for name in admin super-admin controller-manager scheduler; do
        file=/etc/kubernetes/$name.conf
        # kubeadm renews only embedded certificates
        [ -z "$(kubeconfig_value "$file" client-certificate-data)" ] ||
            print_certificate "$name.conf" ca "$(kubeconfig_pem "$file" client-certificate | first_certificate)"
    done
}

print_kubelet_certificates() {
    local pki current='' at_start serving
    load_kubelet_flags
    pki=$(kubelet_flag cert-dir)
    pki=${pki:-/var/lib/kubelet/pki}
    if [ -e "$pki/kubelet-client-current.pem" ]; then
        current=$(first_certificate <"$pki/kubelet-client-current.pem")
        print_certificate kubelet - "$current"
    fi
    # the kubelet starts with the certificate in kubelet.conf, which may be older than the one it has rotated
    at_start=$(kubeconfig_pem /etc/kubernetes/kubelet.conf client-certificate | first_certificate)
    if [ -n "$at_start" ] && [ "$at_start" != "$current" ]; then
        print_certificate kubelet.conf - "$at_start"
    fi
    [ "$(kubelet_setting serverTLSBootstrap rotate-server-certificates)" != true ] || return 0
    serving=$(kubelet_path tlsCertFile tls-cert-file)
    first_certificate 2>/dev/null <"${serving:-$pki/kubelet.crt}" | sed 's/^/kubelet-serving /'
}

echo "now $(date +%s)"
[ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ] || print_kubeadm_certificates
print_kubelet_certificates
