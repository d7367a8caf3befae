#!/bin/sh
# Remove a run's Leases, and its labels and cordons on Nodes (model/names.py), from a restored cluster. A snapshot contains them if it
# was taken during that run.

. "${0%/*}/../lib/action.sh"
include repair

prefix=upgrade-cp.node-restriction.kubernetes.io
marks="\"labels\":{\"$prefix/run\":null}"
marks="$marks,\"annotations\":{\"$prefix/cordoned-by\":null,\"$prefix/taken-over\":null,\"upgrade-cp/health-record\":null}"

admin_request GET "/api/v1/nodes?labelSelector=$prefix/run&includeObject=None" \
    --header 'Accept: application/json;as=Table;v=v1;g=meta.k8s.io'
for name in $(printf '%s' "$answer" | grep -o '"cells":\["[^"]*' | cut -d '"' -f 4); do
    admin_request GET "/api/v1/nodes/$name"
    case $answer in *"\"$prefix/cordoned-by\""*) uncordon=',"spec":{"unschedulable":null}' ;; *) uncordon= ;; esac
    admin_request PATCH "/api/v1/nodes/$name" --header 'Content-Type: application/merge-patch+json' \
        --data "{\"metadata\":{$marks}$uncordon}"
    info "removed the marks of an earlier run from $name"
done
for name in upgrade-cp-probe upgrade-cp-baseline upgrade-cp; do
    admin_request DELETE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/$name"
done
