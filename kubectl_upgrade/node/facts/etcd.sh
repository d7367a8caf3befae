#!/bin/sh
# The etcd member on this node, queried with the running member's own etcdctl.

include etcd-member

refuse() {
    echo "$1" >&2
    exit 1
}

find_member || refuse "$why"

ask() {
    etcdctl 10 --command-timeout 8s "$@" -w json
}

status=$(ask endpoint status) || refuse "etcdctl endpoint status: $status"
members=$(ask member list) || refuse "etcdctl member list: $members"
alarms=$(ask alarm list) || refuse "etcdctl alarm list: $alarms"
quota=$(etcd_option "$member" quota-backend-bytes)
[ -z "$quota" ] || echo "quota $quota"
printf 'status %s\nmembers %s\nalarms %s\n' "$status" "$members" "$alarms"
