#!/bin/sh
# Discard all revisions of etcd except the current one.

. "${0%/*}/../lib/action.sh"
include etcd-member repair repair-member

await_quorum
revision=$(json_number revision "$status")
etcd_request "$(database_seconds 1800 "$(json_number dbSize "$status")")" compaction --physical "$revision" ||
    case $output in *"has been compacted"*) ;; *) fail "etcdctl compaction: $(last_line "$output")" "$fix_error_above" ;; esac
info "compacted up to revision $revision"
