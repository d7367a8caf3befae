#!/bin/sh
# Undo `etcdctl downgrade enable`. Members that already run the earlier minor are not changed.

. "${0%/*}/../lib/action.sh"
include await-etcd etcd-member

# The etcdctl of 3.5 has no command for this.
cancel_by_gateway() {
    etcd_curl "$etcd_url/v3/maintenance/downgrade" --data '{"action":"CANCEL"}'
}

await_member
case $status in
    # etcd 3.5 carries out the request without ever responding. The answer to a second one confirms it.
    *'"version":"3.5.'*)
        cancel_by_gateway >/dev/null
        message=$(cancel_by_gateway)
        ;;
    *) message=$(etcdctl 5 downgrade cancel) && message=cancelled ;;
esac
case $message in
    cancelled | *"no inflight downgrade"*) info "etcd is no longer being downgraded" ;;
    *) fail "cannot cancel etcd's downgrade: $message" "check that etcd is healthy, then abort again" ;;
esac
