# Test whether this node can connect to etcd's peer port on other hosts. A repair needs to know that: a node that ssh cannot reach may
# still run its etcd member, and a member without quorum may only be cut off from the others.
#
# Arguments: HOST…, as names or IP addresses. All are assumed to use the same peer port as this node's member.
# Output: `listening HOST`, `refused HOST`, or `silent HOST` after a timeout, in any order. After other errors, a host has no line.

include common repair-member

# report_host HOST PORT
report_host() {
    local state
    state=$(connection_state "https://$(local_host "$1"):$2") # local_host puts an IPv6 address in brackets
    [ -z "$state" ] || echo "$state $1"
}

# This sets `peer_url`. Without a manifest of etcd, the port is not known.
read_etcd_manifest || exit 0
peer_port=${peer_url##*:}
# In parallel, so that the timeouts do not add up.
for host; do
    report_host "$host" "$peer_port" &
done
wait
