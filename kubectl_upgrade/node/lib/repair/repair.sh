# The helpers that all actions of a repair share.

include repair-member local-apiserver etcd-member kubeconfig

umask 077
# What a repair keeps after its run: copies of replaced certificates, and the revision of the last restore.
# shellcheck disable=SC2034 # not every action uses them
repair_records=/var/backups/upgrade-cp-repair fix_plan_again="create a new plan: kubectl upgrade-cp plan --repair -o FILE"
# shellcheck disable=SC2034
node_name_pattern='[a-z0-9][a-z0-9.-]{0,252}'

# Restore the old files of an interrupted upgrade. The kubelet's next start would do that anyway, and could then undo the repair.
settle_interrupted_upgrade() {
    local script
    for script in "${UPGRADE_CP_KEEP%/*}"/keep-*/exchange/put-back.sh; do
        if [ -e "$script" ]; then
            /bin/sh "$script" || fail "cannot restore the files that an interrupted upgrade has replaced" "$fix_error_above"
        fi
    done
}

make_repair_records() {
    { (umask 022 && mkdir -p "${repair_records%/*}") && mkdir -p "$repair_records"; } || fail_to_write "$repair_records"
}

require_etcd_manifest() {
    read_etcd_manifest || fail "$etcd_manifest does not specify etcd's name, peer URL and data directory" "correct it, then $fix_plan_again"
}

member_is_healthy() {
    member_answers && member_has_quorum
}

# Wait until this node's etcd member is healthy, or fail the action. A larger database gets more time.
await_quorum() {
    local seconds
    read_etcd_manifest
    seconds=$(database_seconds 300 "$(stat -L -c %s "$member_dir/snap/db" 2>/dev/null)")
    retry_for "$seconds" 0.3 member_is_healthy ||
        fail "this node's etcd member is not healthy after $seconds s: $why. Its log: $(last_error etcd)" \
            "apply again to keep waiting, or $fix_plan_again"
}

# database_seconds SECONDS BYTES: print a time limit for work on a whole database. It allows for a disk or network of 1 MiB/s.
database_seconds() {
    echo $(($1 + (${2:-0} >> 20)))
}

# require_etcd SECONDS ARGUMENT…: like etcd_request, but retry, and then fail. etcd refuses changes of its membership for some seconds
# after a member has connected.
require_etcd() {
    retry_for 120 0.5 etcd_request "$@" ||
        fail "etcdctl $2 ${3-} at $etcd_url: $(last_line "$output")" \
            "check that etcd is healthy there, then apply again; or $fix_plan_again"
}

# admin_request METHOD PATH [CURL_ARGUMENT…]: call this node's API server, and set `answer`. A missing object is not an error.
admin_request() {
    retry_for 120 1 _admin_request "$@" || fail "$1 $2: $code $(printf '%s' "$answer" | one_line 300)" "$fix_error_above"
}

_admin_request() {
    local method="$1" path="$2"
    shift 2
    call_api admin.conf --request "$method" "$@" "$(local_apiserver)$path" || [ "$code" = 404 ]
}
