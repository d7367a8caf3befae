# Which node of which cluster this machine is: the kubelet's client certificate (DER in base64), or its user name according to the
# API server, and a hash of each CA that it trusts. No key is printed.

include static-pod kubeconfig kubelet-config pem common

conf=/etc/kubernetes/kubelet.conf

[ -e "$conf" ] || die "no $conf on this node"
if lacks_client_certificate "$conf"; then
    # kubeadm asks the API server, too (GetNodeName in cmd/kubeadm/app/util/config/cluster.go)
    user=$(kubectl_as_kubelet auth whoami --output='jsonpath=user {.status.userInfo.username}') ||
        die "the API server cannot identify the user of $conf: $user"
else
    user=$(kubeconfig_pem "$conf" client-certificate | first_certificate)
    [ -n "$user" ] || die "no client certificate can be read in $conf"
    user="kubelet $user"
fi
ca=$(kubelet_path authentication/x509/clientCAFile client-ca-file)
ca=${ca:-$(certificates_directory)/ca.crt}
[ -r "$ca" ] || die "no $ca on this node"
echo "$user"
pem_certificates <"$ca" | while read -r certificate; do
    hash=$(printf '%s' "$certificate" | base64 -d | sha256sum)
    echo "authority sha256:${hash%% *}"
done
