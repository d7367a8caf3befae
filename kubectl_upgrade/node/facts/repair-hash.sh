# The hash of this member's keys at REVISION, or at its current revision for 0.
# Time limit: 600 s.

include common etcd-member repair-member

# Once a request has gone through Raft, the member has applied all earlier writes.
{ member_answers && member_has_quorum; } || die "$why"
output=$(etcdctl 305 --command-timeout 300s endpoint hashkv --rev "${1-0}" -w json) || die "$(last_line "$output")"
printf '%s\n' "$output" | sed -n '$ s/.*"HashKV":\(.*\)}]$/hash \1/p'
