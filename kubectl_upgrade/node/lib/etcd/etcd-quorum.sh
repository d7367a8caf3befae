# The quorum guard: would etcd keep its quorum without this node's member? A run checks that before it starts with a node, but
# hooks, a drain and updates can take an hour, and other members may have failed since. A member whose state is unknown counts as unhealthy.

include etcd-health etcd-member etcd-services

_unknown_risk="cannot tell whether etcd would keep its quorum without this node"
_quorum_risk="etcd would lose its quorum without this node"

# Set `other_member_urls` to the client URLs of the other voting members. Returns 1 and sets `risk` if they are unknown.
_list_other_members() {
    local listed
    if listed=$(etcdctl 5 member list -w simple) && printf '%s' "$listed" | grep -q ', started, '; then
        # A line of the list is `ID, started|unstarted, NAME, PEER_URLS, CLIENT_URLS, IS_LEARNER`. A member that has never started
        # counts for the quorum, but has no client URL yet, so it is listed as unstarted:ID.
        other_member_urls=$(printf '%s\n' "$listed" | awk -F ', ' -v own="$etcd_url" '
            $NF != "false" { next }
            $2 == "unstarted" { print "unstarted:" $1 }
            $2 == "started" && index($5, own) != 1 { sub(/,.*/, "", $5); print $5 }')
    elif ! _is_only_member; then
        risk="$_unknown_risk: etcdctl member list: $(last_line "${listed:-no answer}")"
        return 1
    fi
}

# Succeed if the cluster has one member. This request is answered from the member's local state, so it needs no leader.
# --initial-cluster would not do: on the first control plane it names one member forever.
_is_only_member() {
    [ "$(query_member "$etcd_url/v3/cluster/member/list" --data '{}' | grep -o '"peerURLs"' | wc -l)" = 1 ]
}

# _answers URL health|version: succeed if the member at URL answers this request successfully.
_answers() {
    if [ "$2" = health ]; then etcd_health "$1" --fail; else query_member "$1/$2"; fi
}

# missing_for_quorum health|version OWN URL…: ask the other members at these URLs. Print nothing if a majority is up, and otherwise
# the URLs that do not answer. OWN is 1 to count this node's member as up, or 0 to count it as stopped. With `health`, a member is
# up if it has a leader; with `version`, if it runs at all.
missing_for_quorum() {
    local path="$1" answering="$2" members=1 silent='' other
    shift 2
    for other; do
        members=$((members + 1))
        if [ "${other%%:*}" != unstarted ] && _answers "$other" "$path" >/dev/null; then
            answering=$((answering + 1))
        else
            silent="$silent $other"
        fi
    done
    if [ "$answering" -le $((members / 2)) ]; then
        echo "${silent# }"
    fi
}

# Succeed if stopping kubeadm's member on this node would not cost etcd its quorum. Otherwise `risk` has the reason.
_quorum_holds_now() {
    local missing
    other_member_urls=
    if ! find_member; then
        # A worker, external etcd, or a member that is down already.
        case $why in "no $etcd_manifest on this node" | "etcd is not running"*) return 0 ;; esac
        [ -n "$(pids_named etcd)" ] || return 0
        risk="$_unknown_risk: $why"
        return 1
    fi
    _list_other_members || return 1
    # shellcheck disable=SC2086 # a list of words
    missing=$(missing_for_quorum health 0 $other_member_urls)
    risk="$_quorum_risk: not healthy: $missing"
    [ -z "$missing" ]
}

# The same for each member on this node that kubeadm does not manage. A cluster of one member has no quorum to protect.
_service_quorum_holds_now() {
    local process peers voting unhealthy url
    for process in $(etcd_services); do
        peers=$(voting_peers "$process")
        risk="$_unknown_risk: the member $(service_url "$process") does not return its member list"
        voting=$(printf '%s' "$peers" | grep -c .) || return 1
        [ "$voting" -gt 1 ] || continue
        unhealthy=$(printf '%s\n' "$peers" | while read -r url; do peer_is_healthy "$process" "$url" || printf ' %s' "$url"; done)
        risk="$_quorum_risk: it has $voting members${unhealthy:+; not healthy:$unhealthy}"
        [ $((voting - $(echo "$unhealthy" | wc -w) - 1)) -gt $((voting / 2)) ] || return 1
    done
}

# Succeed if this node's stacked member may be stopped. It retries for 15 s, which covers a leader election. Sets
# `other_member_urls` to the client URLs of the other voting members, and `risk` to the reason for a refusal.
quorum_holds() {
    retry_for 15 0.5 _quorum_holds_now
}

# The same for members that run as services, which only a reboot or an update of the system stops.
service_quorum_holds() {
    retry_for 15 0.5 _service_quorum_holds_now
}

# _services_are_healthy COUNT: succeed if at least COUNT members that run as services on this node are healthy.
_services_are_healthy() {
    local process healthy=0
    for process in $(etcd_services); do
        if peer_is_healthy "$process" "$(service_url "$process")"; then
            healthy=$((healthy + 1))
        fi
    done
    [ "$healthy" -ge "$1" ]
}

# await_etcd_services COUNT: after a reboot, wait until that many have rejoined. The next node may need them for the quorum.
await_etcd_services() {
    if [ "$1" != 0 ] && ! _services_are_healthy "$1"; then
        info "waiting for the etcd service on this node"
        retry_for 300 0.5 _services_are_healthy "$1" ||
            fail "the etcd service on this node is not healthy 5 minutes after the reboot" \
                "check that it is enabled and running (systemctl status 'etcd*'), then apply again"
    fi
}

# fail_for_quorum WHAT: fail the action after a guard has refused. WHAT is what it was about to do.
fail_for_quorum() {
    fail "did not $1: $risk" "repair the unhealthy etcd members, then apply again; etcd on this node was not stopped"
}
