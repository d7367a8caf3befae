#!/bin/sh
# Let etcd go back to the minor LINE (3.6). All members then store their data in that minor's format, so that members of
# that minor can replace them. etcd leaves this mode by itself when all members run it.

lib=${0%/*}/../lib
. "$lib/action.sh"
include etcd-member await-etcd

argument LINE "$1" "3\\.$number"
await_member

# Print the newest storage version among the members: 3.6.0.
storage() {
    etcdctl 20 --command-timeout 15s endpoint status --cluster -w json | grep -Eo '"storageVersion":"[0-9.]*"' |
        cut -d '"' -f 4 | sort -V | tail -n 1
}

case $(storage) in "$1".*) say "etcd's data are in the form of $1 already" && exit 0 ;; esac
{ said=$(etcdctl 30 downgrade validate "$1") && said=$(etcdctl 30 downgrade enable "$1"); } || case $said in
    # by an attempt that was cut off
    *"downgrade job in progress"*) say "etcd has been told already" ;;
    *)
        fail "etcd cannot go back to $1: $said" \
            "see whether all members are healthy (etcdctl endpoint health --cluster), then apply again"
        ;;
esac
looks=0
until case $(storage) in "$1".*) true ;; *) false ;; esac; do
    looks=$((looks + 1))
    [ "$looks" -le 60 ] || fail "etcd's data are in the form of $(storage) still, two minutes after they may go back to $1" \
        "see etcd's log (crictl logs), then apply again"
    sleep 2
done
say "etcd's data are in the form of $1 now: members of that minor may take their places again"
