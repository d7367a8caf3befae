#!/bin/sh
# Give this stopped node a new etcd member, in the cluster that serves clients at HOST and PORT. The member first runs outside its pod,
# until it has received the data. It remains a learner, which does not count towards quorum, until the kubelet has started it.

. "${0%/*}/../lib/action.sh"
include repair-data

log=$UPGRADE_CP_KEEP/learner.log

# Set `id` and `learner` of the member with this node's peer URL; both are empty without one.
find_own_member() {
    local members
    members=$(list_members) || { output="cannot list the members" && return 1; }
    read -r _ id learner _ <<MEMBER
$(echo "$members" | grep -F " ${peer_url%%,*} ")
MEMBER
}

# A learner of an interrupted attempt may have acknowledged data that it no longer has, so it is replaced.
add_learner() {
    find_own_member || return 1
    [ "$learner" != false ] || fail "etcd still has the voting member $id at $peer_url" "$fix_plan_again"
    [ -z "$id" ] || etcd_request 10 member remove "$id" || return 1
    etcd_request 10 member add "$member_name" --learner --peer-urls "$peer_url"
}

# at_own_member COMMAND…
at_own_member() {
    local etcd_url="$own_url"
    "$@"
}

# has_caught_up_or_exited PID INDEX
has_caught_up_or_exited() {
    [ -e "/proc/$1/exe" ] || return 0
    at_own_member etcd_request 1 endpoint status -w json && [ "$(json_number raftAppliedIndex "$output" | grep . || echo 0)" -ge "$2" ] && received=yes
}

receive_data() {
    local members index pid started received=''
    make_empty_directory "$staging"
    retry_for 180 0.5 add_learner || fail "cannot add a learner at $etcd_url: $(last_line "$output")" "check the other members, then apply again; or $fix_plan_again"
    members=$(printf '%s\n' "$output" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p')
    require_etcd 5 endpoint status -w json
    index=$(json_number raftIndex "$output")
    exec_etcd --data-dir "$staging" --initial-cluster "$members" --initial-cluster-state existing >"$log" 2>&1 &
    pid=$!
    started=$(process_start "$pid")
    retry_for 900 0.2 has_caught_up_or_exited "$pid" "$index"
    kill -TERM "$pid" 2>/dev/null
    await_exit "$pid" "$started" 30 || kill -KILL "$pid"
    wait "$pid" 2>/dev/null
    [ -n "$received" ]
}

# The leader would also promote a learner that has stopped, and with two members that would cost the quorum.
promote() {
    find_own_member || return 1
    [ -n "$id" ] || fail "this node's new member was removed from etcd" "$fix_plan_again"
    [ "$learner" = false ] || { at_own_member etcd_request 1 endpoint status && etcd_request 10 member promote "$id"; }
}

# A compaction between the two requests also changes the hash, so the caller retries.
has_same_data() {
    local revision hash
    at_own_member etcd_request 5 endpoint status -w json && revision=$(json_number revision "$output") &&
        etcd_request 300 endpoint hashkv --rev "$revision" -w json && hash=$(json_number hash "$output") &&
        at_own_member etcd_request 300 endpoint hashkv --rev "$revision" -w json && [ "$(json_number hash "$output")" = "${hash:-none}" ]
}

check_argument HOST "${1-}" '[A-Za-z0-9.:-]+'
check_argument PORT "${2-}" '[0-9]{1,5}'
own_url=$(manifest_flag etcd advertise-client-urls | cut -d , -f 1)
etcd_bin=$tools etcd_url=https://$(local_host "$1"):$2
if ! is_staged; then
    require_stopped
    receive_data || receive_data ||
        fail "the new member did not receive the data: $(error_summary <"$log")" "see $log, and check that the other members can reach $peer_url; then apply again"
    mark_staged
fi
start_with_staged_data
retry_for 300 0.2 promote || fail "the learner could not be promoted within 300 s: $(last_line "$output"). Its log: $(last_error etcd)" \
    "see journalctl -u kubelet on this node, then apply again; or $fix_plan_again"
retry_for 120 1 has_same_data || fail "the new member does not have the same data as $etcd_url: $(last_line "$output")" "apply again to repeat the comparison"
info "$member_name is a voting member with the ID $id"
