#!/bin/sh
# Start a new etcd cluster on this node from the snapshot of copy-etcd-data. Every old member has been stopped. DATA is `current` if the
# snapshot was made from this member, and else `older`. HIGHEST is the highest revision that any node knows of.

. "${0%/*}/../lib/action.sh"
include repair repair-data repair-database repair-member

# This node's database may be that of an empty cluster, and the snapshot may lack newer members, so both count.
old_members() {
    {
        read_database "$member_dir/snap/db"
        read_database "$snapshot"
    } | awk '$1 == "removed" { removed[$2] } $1 == "member" && !($2 in removed)'
}

check_argument DATA "${1-}" 'current|older'
check_argument HIGHEST "${2-}" '[1-9][0-9]{0,15}'
if ! is_staged; then
    require_stopped
    running=$(old_members | listening_peers | sort -u | one_line)
    [ -z "$running" ] ||
        fail "an old etcd member is running at $running, so a restore could create two clusters" \
            "switch it off and apply again, or $fix_plan_again"
    if [ "$1" = current ] && [ "$(database_revision "$member_dir/snap/db" || echo 0)" -gt "$(database_revision "$snapshot")" ]; then
        fail "etcd has accepted writes since its data was copied, and the restore would lose them" "$fix_plan_again"
    fi
    # Clients may have seen later revisions on members that are lost. The time keeps restores in order even if no record survives.
    goal=$(printf '%s\n' $(($2 + 1000000000)) "$(date +%s)000" | sort -n | tail -n 1)
    make_empty_directory "$staging"
    restore_snapshot "$staging" "$goal"
    mark_staged
    info "restored revision $(database_revision "$snapshot") as revision $goal"
fi
start_with_staged_data
await_quorum
# The snapshot includes the alarms of the old members.
require_etcd 10 alarm disarm
