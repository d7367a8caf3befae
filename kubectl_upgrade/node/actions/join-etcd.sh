#!/bin/sh
# Give this stopped node a new etcd member, in the cluster that serves clients at HOST and PORT. The member first runs outside its pod,
# until it has received the data and its hash matches the other members'. It remains a learner, which does not count towards quorum,
# until the kubelet has started it.
#
# The libraries provide `member_name` and `peer_url` from etcd's manifest, `staging`, the directory that receives the new data, and
# `tools`, the directory with etcd's binaries. etcd_request leaves etcdctl's output in `output`. Start reading at receive_data.

. "${0%/*}/../lib/action.sh"
include etcd-member exchange-undo repair repair-data repair-member repair-ports component-processes

log=$UPGRADE_CP_KEEP/learner.log

# Set `id` and `learner` (true or false) of the member with this node's peer URL; both are empty without one.
find_own_member() {
    local members
    if ! members=$(list_members); then
        output="cannot list the members"
        return 1
    fi
    read -r _ id learner _ <<MEMBER
$(echo "$members" | grep -F " ${peer_url%%,*} ")
MEMBER
}

# Has find_own_member found a member that is not a learner?
is_voting_member() {
    [ "$learner" = false ]
}

find_new_member() {
    find_own_member || return 1
    [ -n "$id" ] || fail "this node's new member was removed from etcd" "$fix_plan_again"
}

# Add this node to the cluster as a learner. One from an interrupted attempt is replaced, because it may have acknowledged data that
# it no longer has.
add_learner() {
    find_own_member || return 1
    if is_voting_member; then
        fail "etcd still has the voting member $id at $peer_url" "$fix_plan_again"
    fi
    if [ -n "$id" ]; then
        etcd_request 10 member remove "$id" || return 1
    fi
    etcd_request 10 member add "$member_name" --learner --peer-urls "$peer_url"
}

# Succeed if this node's new member answers, and set `output` to its status or to the error. The port is tested first, because
# etcdctl would wait longer and longer between its attempts to connect.
own_member_answers() {
    local etcd_url="$own_url"
    if ! can_connect "${own_url#*://}"; then
        output=$why
        return 1
    fi
    etcd_request 10 endpoint status -w json
}

# has_caught_up_or_exited PID INDEX: succeed if the learner has exited, or has applied this Raft index. Only the latter sets
# `received`.
has_caught_up_or_exited() {
    [ -e "/proc/$1/exe" ] || return 0
    own_member_answers && [ "$(json_number raftAppliedIndex "$output" | grep . || echo 0)" -ge "$2" ] && received=yes
}

# hash_at PEER_URL REVISION: set `output` to a member's hash. A learner answers this request only on its peer port.
hash_at() {
    output=$(peer_curl "$1/members/hashkv" --max-time "$((seconds * SLOWNESS))" --request GET --data "{\"revision\":$2}")
}

# note_difference NAME: add NAME to `differing` if the hash in `output` is not the learner's, which is in `own`. Returns 1 if a
# compaction in between has made them incomparable.
note_difference() {
    [ "$(json_number compact_revision "$output")" = "$(json_number compact_revision "$own")" ] || return 1
    if [ "$(json_number hash "$output")" != "$(json_number hash "$own")" ]; then
        differing="$differing $1"
    fi
}

# Set `differing` to the members that have other data than the learner. It has received the leader's, which may be the damaged one.
compare_hashes() {
    local own revision members url
    differing=''
    find_new_member && members=$(list_members) && hash_at "${peer_url%%,*}" 0 || return 1
    own=$output revision=$(json_number revision "$output")
    # Until the first write after a restore, the current revision counts as compacted, and can only be requested as 0.
    if [ "$revision" = "$(json_number compact_revision "$own")" ]; then
        revision=0
    fi
    etcd_request "$seconds" endpoint hashkv --rev "$revision" -w json || return 1
    [ "$revision" != 0 ] || [ "$(json_number revision "$output")" = "$(json_number revision "$own")" ] || return 1
    note_difference "$etcd_url" || return 1
    for url in $(echo "$members" | awk '$3 == "false" { print $4 }' | grep -vF "${etcd_url%:*}:"); do
        if [ "$revision" != 0 ] && hash_at "$url" "$revision"; then
            note_difference "$url" || return 1
        fi
    done
}

# Fail, and remove the learner, if its data differs from another member's in two comparisons in a row.
require_same_data() {
    local differing
    for _ in 1 2; do
        retry_for "$seconds" 1 compare_hashes ||
            fail "cannot compare the new member's data with $etcd_url: $(last_line "$output")" "check the other members, then apply again"
        [ -n "$differing" ] || return 0
    done
    is_voting_member || etcd_request 10 member remove "$id"
    fail "the data from etcd's leader differs from that at$differing, so the new member was not promoted" \
        "to find the damaged member, $fix_plan_again"
}

# Add the learner, run it outside its pod until it has caught up and its data is verified, and stop it. Returns 1 if it has not
# received the data.
receive_data() {
    local members index pid started received=''
    make_empty_directory "$staging"
    retry_for 180 0.5 add_learner ||
        fail "cannot add a learner at $etcd_url: $(last_line "$output")" "check the other members, then apply again; or $fix_plan_again"
    members=$(printf '%s\n' "$output" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p')
    require_etcd 5 endpoint status -w json
    index=$(json_number raftIndex "$output")
    exec_etcd "--data-dir=$staging" "--initial-cluster=$members" --initial-cluster-state=existing >"$log" 2>&1 &
    pid=$!
    started=$(process_start "$pid")
    on_exit "kill -KILL $pid 2>/dev/null"
    retry_for "$seconds" 0.2 has_caught_up_or_exited "$pid" "$index"
    if [ -n "$received" ]; then
        require_same_data
    fi
    terminate_process "$pid" "$started" 30
    wait "$pid" 2>/dev/null
    on_exit :
    [ -n "$received" ]
}

# Make the learner a voting member, but only while it answers. The leader would also promote a learner that has stopped, and with
# two members that would cost the quorum.
promote() {
    find_new_member || return 1
    if ! is_voting_member; then
        own_member_answers && etcd_request 10 member promote "$id"
    fi
}

check_argument HOST "${1-}" '[A-Za-z0-9.:-]+'
check_argument PORT "${2-}" '[0-9]{1,5}'
own_url=$(manifest_flag etcd advertise-client-urls | cut -d , -f 1)
etcd_bin=$tools etcd_url=https://$(local_host "$1"):$2
require_etcd 10 endpoint status -w json
seconds=$(database_seconds 600 "$(json_number dbSize "$output")")
if is_staged; then
    start_with_staged_data
    # An interrupted attempt has staged the data, so compare it again.
    require_same_data
else
    require_stopped
    receive_data || receive_data ||
        fail "the new member did not receive the data: $(error_summary <"$log")" \
            "see $log, and check that the other members can reach $peer_url; then apply again"
    mark_staged
    start_with_staged_data
fi
retry_for "$seconds" 0.2 promote ||
    fail "the learner could not be promoted within $seconds s: $(last_line "$output"). Its log: $(last_error etcd)" \
        "see journalctl -u kubelet on this node, then apply again; or $fix_plan_again"
info "$member_name is a voting member with the ID $id"
