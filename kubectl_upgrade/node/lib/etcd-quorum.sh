# The quorum guard: would etcd keep its quorum without this node's member? A run checks that before it starts with a node, but
# hooks, a drain and updates can take an hour, and other members may have failed since.

include etcd-member

# Set `others` to the client URLs of the other voting members. Returns 1 and sets `risk` if they are unknown.
_list_others() {
    local listed
    if listed=$(etcdctl 10 --command-timeout 5s member list -w simple) && printf '%s' "$listed" | grep -q ', started, '; then
        # a member that has never started counts for the quorum, but has no client URL yet
        others=$(printf '%s\n' "$listed" | awk -F ', ' -v own="$url" '
            $NF != "false" { next }
            $2 == "unstarted" { print "unstarted:" $1 }
            $2 == "started" && index($5, own) != 1 { sub(/,.*/, "", $5); print $5 }')
    elif ! _is_only_member; then
        risk="cannot tell whether etcd would keep its quorum without this node: etcdctl member list: $(
            printf '%s\n' "${listed:-no answer}" | tail -n 1 | cut -c 1-300
        )"
        return 1
    fi
}

# This request is answered from the member's local state, so it needs no leader. --initial-cluster would not do: on the first
# control plane it names one member forever.
_is_only_member() {
    [ "$(ask_member "$url/v3/cluster/member/list" --data '{}' | grep -o '"peerURLs"' | wc -l)" = 1 ]
}

# missing_for_quorum PATH OWN MEMBER…: print the members that do not answer PATH, if the others are no majority together with
# this node's OWN member (1, or 0 while it is stopped). At `health` a member answers if it has a leader, at `version` if it runs.
missing_for_quorum() {
    local path answering members silent other
    path=$1 answering=$2 members=1 silent=
    shift 2
    for other; do
        members=$((members + 1))
        if [ "${other%%:*}" != unstarted ] && ask_member "$other/$path" >/dev/null; then
            answering=$((answering + 1))
        else
            silent="$silent $other"
        fi
    done
    [ "$answering" -gt $((members / 2)) ] || echo "${silent# }"
}

# One check. Unknown counts as unhealthy.
_quorum_holds_now() {
    local missing
    others=
    if ! find_member; then
        # a worker, external etcd, or a member that is down already
        case $why in "no $manifest on this node" | "etcd is not running"*) return 0 ;; esac
        grep -qsx etcd /proc/[0-9]*/comm || return 0
        risk="cannot tell whether etcd would keep its quorum without this node: $why"
        return 1
    fi
    _list_others || return 1
    # shellcheck disable=SC2086 # a list of words
    missing=$(missing_for_quorum health 0 $others)
    risk="etcd would lose its quorum without this node: not healthy: $missing"
    [ -z "$missing" ]
}

# May this node's member be stopped? Retries for 15 s, which covers a leader election. Sets `others`, and `risk` if it may not.
quorum_holds() {
    local quorum_deadline
    quorum_deadline=$(($(cut -d . -f 1 /proc/uptime) + 15))
    until _quorum_holds_now; do
        [ "$(cut -d . -f 1 /proc/uptime)" -lt "$quorum_deadline" ] || return 1
        sleep 0.5
    done
}

# refuse_for_quorum WHAT: end the action after quorum_holds has failed. WHAT is what it was about to do.
refuse_for_quorum() {
    fail "did not $1: $risk" \
        "repair the unhealthy members (kubectl -n kube-system get pods -l component=etcd -o wide), then apply again; etcd on this node was not stopped"
}
