# Transfer etcd's leadership before this node's member is stopped. Every change of leader loses the requests that are being
# forwarded during some 10 ms, and their clients wait for 7 s, so the leader should change as rarely as possible. A stopping member
# would itself choose the one that has been up longest, which is the next to be stopped.

include etcd-member

# Print when the member at this address started, in seconds since 1970; nothing when it does not answer.
_start_time() {
    query_member "$1/metrics" | sed -n 's/^process_start_time_seconds //p'
}

# Print the ID of the member that should lead: the one that started last, because it will be stopped last.
# awk selects the other voting members from lines of the form `ID, started, NAME, PEER_URLS, CLIENT_URLS, IS_LEARNER`.
_next_leader() {
    local id address began
    etcdctl 5 member list -w simple |
        awk -F ', ' -v own="$etcd_url" '$2 == "started" && $NF == "false" && index($5, own) != 1 { print $1, $5 }' |
        while read -r id address; do
            began=$(_start_time "${address%%,*}")
            if [ -n "$began" ]; then
                echo "$began $id"
            fi
        done | sort -gr | sed -n '1s/.* //p'
}

# If this node's member is the leader, make another one the leader. If that fails, etcd elects one itself. Runs in a subshell,
# because find_member sets variables that callers use for something else.
transfer_leadership() (
    find_member || exit 0
    own_status=$(etcdctl 5 endpoint status -w json) || exit 0
    leader=$(json_number leader "$own_status")
    if [ -z "$leader" ] || [ "$leader" != "$(json_number member_id "$own_status")" ]; then
        exit 0
    fi
    # a single member has no other to transfer it to
    [ "$(etcdctl 5 member list -w simple | wc -l)" != 1 ] || exit 0
    next_leader=$(_next_leader)
    if [ -z "$next_leader" ]; then
        info "etcd's leader stays on this node: no other member reports its start time"
    elif message=$(etcdctl 10 move-leader "$next_leader"); then
        info "moved etcd's leadership to member $next_leader, because this node's member is about to stop"
    else
        info "etcd's leader stays on this node: $(printf '%s' "$message" | one_line 300)"
    fi
)
