#!/bin/sh
# Delete the control plane Nodes that have one of these names or InternalIPs. An etcd member need not have the name of its Node.

. "${0%/*}/../lib/action.sh"
include repair

for node; do check_argument NODE "$node" "$node_name_pattern|[0-9a-f:]{2,39}"; done
admin_request GET '/api/v1/nodes?includeObject=None&labelSelector=node-role.kubernetes.io/control-plane' \
    --header 'Accept: application/json;as=Table;v=v1;g=meta.k8s.io'
# The cells are name, status, roles, age, version and InternalIP.
names=$(printf '%s' "$answer" | grep -o '"cells":\[[^]]*' |
    awk -F '"' -v wanted=" $* " 'index(wanted, " " $4 " ") || index(wanted, " " $14 " ") { print $4 }')
if [ -z "$names" ]; then
    warn "no Node was deleted, because no control plane Node has any of these names or addresses: $*"
fi
for name in $names; do
    admin_request DELETE "/api/v1/nodes/$name"
    info "deleted the Node $name"
done
