#!/bin/sh
# Remove the etcd members with these IDs. A member that is still running is refused.

. "${0%/*}/../lib/action.sh"
include repair repair-member

# remove_member ID
remove_member() {
    local members running
    if ! members=$(list_members); then
        output="cannot list the members"
        return 1
    fi
    members=$(echo "$members" | grep "^member $1 ") || return 0
    running=$(echo "$members" | listening_peers)
    [ -z "$running" ] || fail "the member $1 is running at $running, so it was not removed" "$fix_plan_again"
    etcd_request 10 member remove "$1"
}

for id; do check_argument ID "$id" '[0-9a-f]{1,16}'; done
await_quorum
for id; do
    retry_for 120 0.5 remove_member "$id" ||
        fail "etcdctl member remove $id: $(last_line "$output")" "check the other members, then apply again"
    info "removed the member $id"
done
