#!/bin/sh
# Undo `etcdctl downgrade enable`. Members that run the earlier minor already stay as they are.

lib=${0%/*}/../lib
. "$lib/action.sh"
include etcd-member await-etcd

await_member
said=$(etcdctl 30 downgrade cancel) || case $said in
    *"no inflight downgrade"*) ;;
    *) fail "etcdctl downgrade cancel: $said" "see whether etcd is healthy, then abort again" ;;
esac
say "etcd is not being downgraded any more"
