# The etcd member on this node, queried with the running member's own etcdctl.

include common etcd-member

find_member || die "$why"

# as in run_go
export GOGC=off GOMAXPROCS=1

query() {
    etcdctl 8 "$@" -w json
}

status=$(query endpoint status) || die "etcdctl endpoint status: $status"
members=$(query member list) || die "etcdctl member list: $members"
alarms=$(query alarm list) || die "etcdctl alarm list: $alarms"
quota=$(etcd_option "$member" quota-backend-bytes)
[ -z "$quota" ] || echo "quota $quota"
printf 'status %s\nmembers %s\nalarms %s\n' "$status" "$members" "$alarms"
