#!/bin/sh
# Start the etcd, API server and scheduler of VERSION (v1.37.3) on a recent copy of this node's data, isolated as in
# try-control-plane, and relay the requests with which the client evaluates drains there. Nothing on the node changes.
# It fails if the client finds a deadlock, or disappears. The node ends it if it hurts (watch.sh). Nothing else may stop the upgrade:
# if the copy cannot run here, a line `Not tried: …` says why.

. "${0%/*}/../lib/action.sh"
include trial-stages trial-components trial-errors trial-relay trial-snapshot trial-webhooks watch

check_argument VERSION "${1-}" "v$version_pattern"
version=$1
# The trial's libraries read these (trial-data.sh, trial-errors.sh). This is no rollback and no emulation, and needs current data.
backup=
emulated=
new_snapshot=yes
without_trial="continue without the forecast"
# Controllers would mark every node as unreachable, and replace pods that the client replaces.
components=$(echo "$components" | sed 's/ kube-controller-manager//')
margin_mib=768 # etcd keeps every revision of the pods that are moved
# exit codes of the inner stages
start_again=75 deadlock=76 client_gone=77
umask 077

not_tried() {
    report_not_tried "$1"
    exit 0
}

# Replacement pods are copies of pods that were admitted before, so admission is turned off. An audit log would fill the disk.
adjust_flags() {
    sed -Ei '/^word --(audit-|(en|dis)able-admission-plugins|admission-control)/d' "$trial_dir/kube-apiserver/pod"
    echo 'word --admission-control=' >>"$trial_dir/kube-apiserver/pod"
    echo 'word --unsafe-no-fsync' >>"$trial_dir/etcd/pod"
    printf 'word %s\n' --leader-elect=false --kube-api-qps=2000 --kube-api-burst=2000 >>"$trial_dir/kube-scheduler/pod"
}

run_components() {
    set_up_network
    adjust_flags
    start_component etcd
    await_component etcd etcd_serves
    remove_webhooks
    # They are most of a large database, and play no part in scheduling.
    remove_from_copy secrets configmaps controllerrevisions jobs endpointslices
    start_component kube-apiserver
    await_component kube-apiserver apiserver_is_ready
    start_component kube-scheduler
    await_component kube-scheduler component_is_ready kube-scheduler
    serve_client
    case $? in
        0) report_tried "the plan's drains, with the scheduler of $version on a copy of the data ($(memory_mib) MiB)" ;;
        1) exit "$deadlock" ;;
        2) exit "$client_gone" ;;
        *) exit "$start_again" ;;
    esac
}

case ${UPGRADE_CP_STAGE-} in
    copy)
        prepare_manifests
        copy_and_isolate "$@"
        ;;
    start) run_components ;;
    *)
        command -v gzip >/dev/null || not_tried "gzip is not installed on this node"
        code=$start_again
        while [ "$code" = "$start_again" ]; do
            rm -rf "$pipes"
            (use_shared_snapshot && run_in_namespaces "$@")
            code=$?
        done
        rm -rf "$pipes" "$shared_snapshot"
        case $code in
            0 | "$exit_api_slow" | "$exit_stopped") exit "$code" ;;
            "$deadlock") fail "a drain would deadlock" "see the forecast" ;;
            "$client_gone") fail "the client has sent no request for two minutes" "run the command again" ;;
            *) not_tried "the copy of the cluster did not start" ;;
        esac
        ;;
esac
