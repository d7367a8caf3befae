#!/bin/sh
# Enable etcd's downgrade to the minor LINE (3.6). All members then store their data in that minor's format, so that members of
# that minor can replace them. etcd leaves this mode by itself when all members run it.

. "${0%/*}/../lib/action.sh"
include await-etcd etcd-member

check_argument LINE "${1-}" "3\\.$number"
await_member

# Print the highest storage version among the members: 3.6.0.
storage_version() {
    etcdctl 15 endpoint status --cluster -w json | grep -Eo '"storageVersion":"[0-9.]*"' |
        cut -d '"' -f 4 | sort -V | tail -n 1
}

# A cluster never stores a later format than its oldest member's. etcd 3.5 can neither report its format nor enable a downgrade.
case $status in
    *"\"version\":\"$1."*)
        info "this member already runs etcd $1"
        exit 0
        ;;
esac
case $(storage_version) in
    "$1".*)
        info "etcd's storage version is already $1"
        exit 0
        ;;
esac
{ message=$(etcdctl 5 downgrade validate "$1") && message=$(etcdctl 5 downgrade enable "$1"); } || case $message in
    *"downgrade job in progress"*) info "an interrupted attempt has already enabled the downgrade" ;;
    *)
        fail "etcd cannot be downgraded to $1: $message" \
            "check that all members are healthy (etcdctl endpoint health --cluster), then apply again"
        ;;
esac
attempts=0
until [ "$(etcd_minor "$(storage_version)")" = "$1" ]; do
    attempts=$((attempts + 1))
    [ "$attempts" -le "$((60 * SLOWNESS))" ] ||
        fail "etcd's storage version is still $(storage_version), two minutes after the downgrade to $1 was enabled" \
            "check etcd's log ($etcd_logs), then apply again"
    sleep 2
done
info "etcd's storage version is $1 now: members of that minor can replace the running ones"
