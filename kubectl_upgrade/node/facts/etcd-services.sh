# The etcd members that run on this node without kubeadm: `service VOTING_MEMBERS PEER_URL`, with 0 if one does not answer.

include etcd-services

for process in $(etcd_services); do
    echo "service $(voting_peers "$process" | grep -c .) $(service_url "$process")"
done
