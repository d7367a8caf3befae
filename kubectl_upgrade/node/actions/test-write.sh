#!/bin/sh
# Create and delete a Lease through the API server of this NODE. An API server can be ready while etcd rejects every write.

. "${0%/*}/../lib/action.sh"
include kubeconfig local-apiserver repair

delete_lease() {
    call_api admin.conf --request DELETE "$leases/$name" || [ "$code" = 404 ]
}

# An interrupted attempt may have left its Lease.
write_lease() {
    delete_lease && call_api admin.conf --header 'Content-Type: application/json' --data "{\"metadata\":{\"name\":\"$name\"}}" "$leases" &&
        delete_lease
}

check_argument NODE "${1-}" "$node_name_pattern"
name=upgrade-cp-test-write-$(echo "$1" | sha256sum | cut -c 1-8)
leases=$(local_apiserver)/apis/coordination.k8s.io/v1/namespaces/kube-system/leases || exit 1
retry_for 30 1 write_lease || fail "the API server does not accept a write: $code $(printf '%s' "$answer" | one_line 300)" "$fix_plan_again"
