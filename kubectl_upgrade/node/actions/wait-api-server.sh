#!/bin/sh
# Wait until this node's etcd member has quorum, and its API server is ready three times in a row.

. "${0%/*}/../lib/action.sh"
include etcd-member kubeconfig local-apiserver repair repair-member

is_ready() {
    if call_api admin.conf "$server/readyz"; then successes=$((successes + 1)); else successes=0; fi
    [ "$successes" -ge 3 ]
}

status=''
[ ! -e "$etcd_manifest" ] || await_quorum
server=$(local_apiserver) || exit 1
successes=0
# The kubelet's back-off for a crash-looping container lasts up to five minutes. The API server then reads every object.
seconds=$(database_seconds 360 "$(json_number dbSize "$status")")
retry_for "$seconds" 0.3 is_ready ||
    fail "the API server is not ready after $seconds s: $(printf '%s\n' "$answer" | grep -v '^\[+\]' | one_line 300). Its log: $(last_error kube-apiserver)" \
        "apply again to keep waiting, or $fix_plan_again"
