# Which API server this node's kubelet uses, and whether the cluster's endpoint is ready when queried from this node.
# The line `own yes` means that the endpoint's address is currently one of this node's own.

include common endpoint virtual-ip

kubelet=$(server_of /etc/kubernetes/kubelet.conf) || die "no /etc/kubernetes/kubelet.conf with a server https://HOST:PORT on this node"
# kubeadm writes the controlPlaneEndpoint there, and the local address into its other kubeconfigs
endpoint=$(server_of /etc/kubernetes/admin.conf) || die "no /etc/kubernetes/admin.conf with a server https://HOST:PORT on this node"
is_local_address "$(host_of "$endpoint")"
case $? in
    0) own=yes ;;
    1) own=no ;;
    *) die "it is unknown whether $endpoint is on this node: ip is not installed, or the name does not resolve" ;;
esac
echo "kubelet ${kubelet#https://}"
echo "endpoint ${endpoint#https://}"
echo "own $own"
if virtual_ip=$(held_virtual_ip); then
    echo "virtual-ip $virtual_ip"
    virtual_ip_managers | sed -n 's/^./virtual-ip-managers &/p'
fi
if announces_without_health_check; then
    echo "bgp without-health-check"
fi
echo "readyz $(readyz_of "$endpoint")"
