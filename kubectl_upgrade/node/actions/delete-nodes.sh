#!/bin/sh
# Delete the Node objects with these names.

. "${0%/*}/../lib/action.sh"
include repair

for name; do check_argument NODE "$name" "$node_name_pattern"; done
for name; do
    admin_request DELETE "/api/v1/nodes/$name"
    info "deleted the Node $name"
done
