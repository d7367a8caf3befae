# Replace a node's static pods, their files and its kubelet in one restart, or not at all. A worker has only the kubelet.
#
# An exchange (exchange.sh) swaps a set of files atomically. The new files are first staged beside the old ones. The exchange is then
# open until the new components are ready; while it is, the old files can be restored. Its state is in the directory $exchange.
# If the action dies meanwhile, systemd starts or continues the kubelet (interrupted-restart.sh).
#
# The file has four parts: the entry points, the restart itself (_restart_with_new_files, the best place to start reading), the
# functions that it calls, and the handling of failures. The libraries shield clients from the restart. They move a virtual IP to
# another node, or hold new connections: firewall rules make clients of the only API server wait instead of being refused.
#
# A function that fails leaves the reason in `why`. The functions below also share these variables:
#   restarting      the components that are stopped and started
#   recreated       the static pods that the kubelet will recreate: `all` if its minor version changes, or else $restarting
#   stopped_at      when the kubelet was stopped, in seconds since the boot
#   old_etcd_minor  etcd's minor version before the exchange

include manifest-hashes etcd-member etcd-quorum exchange-undo virtual-ip-move before-stop stale-pods kubelet-health await-etcd
include exchange component-processes component-health connection-hold leader-leases mounted-volumes other-containers sandbox-image
include interrupted-restart suspension kubelet-args kubelet-backup confirm-configuration

# Print the version of this control plane, or of a worker's kubelet.
node_version() {
    manifest_tag kube-apiserver | grep . || "$(kubelet_binary)" --version </dev/null | cut -d ' ' -f 2
}

# Recover from an interrupted attempt. Its new files stay if all are in place and the components are ready.
recover_exchange() {
    local why
    keep_interrupted_attempt || revert_interrupted_attempt
}

# keep_interrupted_attempt [SECONDS]: finish an interrupted attempt, if there is one, and keep the files that are in place. Returns
# 1 and sets `why` if only some of them are new, or if the components are not ready within SECONDS (by default, the rest of their
# timeout).
keep_interrupted_attempt() {
    # A suspension (suspension.sh) is a systemd unit that resumes what an action has stopped, if that action dies.
    # take_over_suspension makes this action responsible for it again, and returns 1 if there is none.
    take_over_suspension virtual-ip # if that attempt has moved it away, this one returns it
    if ! take_over_suspension replacement && [ ! -e "$exchange/open" ]; then
        # The attempt changed nothing, or systemd has kept the new files or restored the old ones.
        remove_exchange "$exchange"
        return 0
    fi
    info "an earlier attempt was interrupted"
    resume_hold # keep holding connections if the API server is still down
    resume_kubelet
    if ! can_keep_files "${1:-$(_remaining_ready_timeout)}"; then
        [ -e "$exchange/open" ] || fail "the old files are restored, but $why" "fix the cause on this node, then apply again"
        return 1
    fi
    release_connections
    _end_replacement
}

# Restart all components with the old files of an interrupted attempt, and fail the action unless they become ready.
revert_interrupted_attempt() {
    local restarting recreated stopped_at why
    restarting=$(local_components)
    recreated=$(_pods_to_recreate saved_path)
    # Revert even if the systemd unit that would finish an interrupted restart cannot be installed.
    begin_suspension replacement finish_interrupted_restart || true
    _restart_with_old_files keep-new-etcd || _fail_to_restore "an earlier attempt was interrupted"
    _await_old_components || fail "$why" "fix the cause on this node, then apply again"
    _end_replacement
}

# replace_files DIRECTORY [VERSION]: replace the node's files with those in DIRECTORY, which is laid out like /. With VERSION,
# the kubelet is also restarted if that version is already on the disk but is not running yet.
replace_files() {
    prepare_exchange "$1"
    rm -rf "$1"
    replace_staged_files "${2-}"
}

# replace_staged_files [VERSION]: the same, with the files that prepare_exchange has staged.
replace_staged_files() {
    local running
    # Restart if any file changes, or if the kubelet of VERSION is on the disk but another one is still running.
    if [ -s "$exchange/files" ] || { [ -n "${1-}" ] && running=$(running_kubelet) && [ "$running" != "Kubernetes $1" ]; }; then
        _restart_with_new_files
        accept_written_files
    else
        remove_exchange "$exchange"
        info "every file of this node is up to date"
        record_manifest_hashes >/dev/null
    fi
    resume_virtual_ip
    restart_stale_pods # other static pods that mount a renewed certificate or kubeconfig
}

# Check that a restart is safe, stop the kubelet and the components, swap the files, and start them again. Revert if they do not
# become ready. `pod_logs`, the directory of pod logs, is set for the functions that this one calls.
_restart_with_new_files() {
    local restarting recreated stopped_at old_etcd_minor old_version unidentified why fix pod_logs
    pod_logs=$(find_pod_logs)
    restarting=$(_components_to_restart)
    recreated=$(_pods_to_recreate staged_path)
    old_version=$(node_version)

    # Check that the restart is safe. A component whose process cannot be found could not be stopped.
    # shellcheck disable=SC2086 # a list of words
    unidentified=$(unidentified_component $restarting)
    [ -z "$unidentified" ] || _abandon "$unidentified is listening on this node, but not in the container of its static pod" \
        "stop that process, or remove metadata.uid from $manifests/$unidentified.yaml, then apply again"
    has_sandbox_image || _abandon "$why" "$fix"
    _confirm_configuration
    _protect_etcd_data
    if exchanged_paths | grep -Fxq -e "$(readlink -m "$kubeadm_kubelet_config")"; then
        back_up_kubelet_config || _abandon "cannot write $kubelet_config_backup" "$fix_disk_space"
    fi

    # Note what has to be dealt with afterwards: credentials that pods have mounted, leader Leases, and mounted volumes.
    record_mounted_credentials
    # shellcheck disable=SC2086 # a list of words
    note_leaders $restarting
    case $restarting in *kube-apiserver*) note_mounted_volumes ;; esac

    # Hand this node's duties to the others. before_etcd_stops checks the quorum, moves the virtual IP and etcd's leadership, and
    # sets other_member_urls. If etcd keeps running, that list stays empty, and _fail_if_quorum_lost has no members to query.
    other_member_urls=
    case $restarting in
        *etcd*)
            if ! before_etcd_stops; then
                remove_exchange "$exchange"
                fail_for_quorum "restart this control plane"
            fi
            ;;
        *kube-apiserver*) move_virtual_ip ;;
    esac

    # Restart. The recorded hashes of the manifests become invalid, and the quorum is checked once more just before etcd stops.
    begin_suspension replacement finish_interrupted_restart ||
        _abandon "cannot start resume-upgrade-cp-replacement.service" "$fix_error_above"
    rm -f "$UPGRADE_CP_KEEP/manifests"
    open_exchange # from here on, the node is disrupted
    _stop_kubelet_and_components
    case $restarting in *etcd*) quorum_holds || _cancel_for_quorum ;; esac
    why="cannot move the new files into place" # await_components overwrites this if it is the one that fails
    if ! { _swap_and_start exchange_files && await_components "$(_ready_timeout)"; }; then
        _fail_if_quorum_lost "$why"
        _revert "$why" "$old_version"
    fi

    # The new components are ready. Releasing the old ones' Leases lets a new leader take over without waiting for their expiry.
    release_connections
    release_leader_leases
    _end_replacement
    record_manifest_hashes >/dev/null ||
        info "cannot write $UPGRADE_CP_KEEP/manifests: this run will not notice further changes to this node's manifests"
    info "$(node_version) was ready $(($(seconds_since_boot) - stopped_at)) s after $old_version was stopped"
}

# Keep the files that are in place, and remove the systemd unit that would have finished an interrupted restart.
_end_replacement() {
    close_exchange
    end_suspension replacement
}

# _abandon WHAT WHAT_TO_DO: fail before the exchange is open.
_abandon() {
    remove_exchange "$exchange"
    fail "$1; nothing was changed" "$2"
}

# Exit if the components could not start with their configuration files. The check's exit code is passed on, because it may report
# that a trial was cut short on this node.
_confirm_configuration() {
    local code
    # shellcheck disable=SC2086 # a list of words
    (confirm_tried_configuration $restarting) && return
    code=$?
    remove_exchange "$exchange"
    exit "$code"
}

# Print the components whose manifests change. All of them restart if certificates change, which they read only at startup, or if
# the kubelet changes its minor version, which gives every static pod a new UID. The API server restarts with its etcd: without
# etcd it does not answer, and the kubelet would wait for it before starting the new etcd.
_components_to_restart() {
    local component
    if _kubelet_minor_changes staged_path || exchanged_paths | grep -q '\.crt$'; then
        local_components
        return
    fi
    for component in $(local_components); do
        if _manifest_changes "$component" || { [ "$component" = kube-apiserver ] && _manifest_changes etcd; }; then
            echo "$component"
        fi
    done
}

# _pods_to_recreate FUNCTION: print the value for `recreated`. The argument is that of _kubelet_minor_changes.
_pods_to_recreate() {
    if _kubelet_minor_changes "$1"; then echo all; else echo "$restarting"; fi
}

# _kubelet_minor_changes FUNCTION: does the next kubelet have another minor version than the running one? The argument finds
# the next kubelet's binary: staged_path for an upgrade, or saved_path for a revert.
_kubelet_minor_changes() {
    local kubelet running next
    # Use the binary from the exchange if it has one, and otherwise the installed one. Versions read `Kubernetes v1.34.3`.
    kubelet=$(exchanged_paths | grep '/kubelet$') && kubelet=$("$1" "$kubelet")
    [ -e "$kubelet" ] || kubelet=$(kubelet_binary)
    next=$("$kubelet" --version </dev/null | cut -d . -f 1,2)
    running=$(running_kubelet) || running=$("$(kubelet_binary)" --version </dev/null)
    [ "$next" != "${running%.*}" ]
}

# _manifest_changes COMPONENT: does the exchange replace this manifest? It lists paths with their symbolic links resolved.
_manifest_changes() {
    exchanged_paths | grep -Fxq -e "$manifests/$1.yaml" -e "$(readlink -m "$manifests/$1.yaml")"
}

# Print how many seconds the components get to become ready: five times what they needed in the trial, an earlier step that has
# started them on a copy of etcd's data, but at least 60. Without a trial, they get 300.
_ready_timeout() {
    local needed
    needed=$(sed -n 's/^seconds //p' "$UPGRADE_CP_KEEP"/tried-* 2>/dev/null | sort -n | tail -n 1)
    if [ -z "$needed" ]; then echo 300; elif [ "$needed" -lt 12 ]; then echo 60; else echo $((5 * needed)); fi
}

# Print how much of that time is left since the kubelet was started, but at least 30 s.
_remaining_ready_timeout() {
    local started left
    started=$(stat -c %Y "$exchange/started" 2>/dev/null) || started=0
    left=$((started + $(_ready_timeout) - $(date +%s)))
    echo "$((left > 30 ? left : 30))"
}

# Once all members run a later minor version of etcd, the earlier one cannot read the data. So if etcd's minor version changes:
# - refuse a downgrade unless the data has already been converted;
# - exempt etcd's manifest from the automatic undo after a power cut. The new etcd has passed the trial, and every API server can use it.
_protect_etcd_data() {
    local path new_minor
    old_etcd_minor=$(manifest_tag etcd | cut -d . -f 1,2)
    path=$(readlink -m "$manifests/etcd.yaml")
    if [ ! -e "$(staged_path "$path")" ] || [ "$(manifest_image etcd "$(staged_path "$path")")" = "$(manifest_image etcd)" ]; then
        return 0 # etcd keeps its image
    fi
    new_minor=$(manifest_tag etcd "$(staged_path "$path")" | cut -d . -f 1,2)
    [ "${new_minor:-unknown}" != "$old_etcd_minor" ] || return 0
    if is_older "$new_minor" "$old_etcd_minor"; then
        await_member # sets $status
        _storage_version_is "$new_minor" "$status" || _abandon "etcd $new_minor cannot read what $old_etcd_minor has stored" \
            "make a new plan, which has the step allow-etcd-downgrade before this one"
    fi
    keep_after_power_cut "$path" || _abandon "cannot write $exchange/files" "$fix_disk_space"
}

# _storage_version_is MINOR STATUS: succeed unless etcd's STATUS reports another storage version. Before 3.6, it reports none.
_storage_version_is() {
    local minor="$1" endpoint_status="$2"
    ! printf '%s' "$endpoint_status" | grep -Eo '"storageVersion":"[0-9]+\.[0-9]+' | grep -Fqv "\"$minor"
}

# Stop the kubelet and the components in `restarting`, and set `stopped_at`. etcd keeps running for now, because the API server
# needs it while it shuts down.
_stop_kubelet_and_components() {
    stopped_at=$(seconds_since_boot)
    systemctl stop kubelet
    # shellcheck disable=SC2086 # a list of words
    case $restarting in *kube-apiserver*) hold_connections $restarting ;; esac
    # shellcheck disable=SC2086 # a list of words
    stop_all_except_etcd $restarting
    note_exit_of_leaders
}

# _swap_and_start COMMAND…: stop etcd and the other containers of the recreated pods, run the command that swaps the files, and start
# the kubelet. Returns the command's exit code.
_swap_and_start() {
    local code
    case $restarting in *etcd*) stop_component etcd 8 ;; esac # 8 s for a graceful shutdown
    # shellcheck disable=SC2086 # a list of words
    other_containers $recreated | stop_containers
    "$@"
    code=$?
    start_kubelet
    pause_kubelet_for_volumes # or it would unmount volumes whose claims it cannot read from the API yet
    return "$code"
}

# Cancel the restart and fail, because another etcd member failed while the API server was shutting down, which can take minutes. No
# file has changed yet, so the kubelet starts the same components again.
_cancel_for_quorum() {
    start_kubelet
    release_connections
    _end_replacement
    record_manifest_hashes >/dev/null
    fail_for_quorum "finish restarting this control plane"
}

# _fail_if_quorum_lost FAILURE: fail without a revert if too many other etcd members are down. The old components would have no quorum
# either, and the new ones serve as soon as those members are back. systemd closes the exchange then, unless the kubelet has restarted
# and undone it.
_fail_if_quorum_lost() {
    local missing
    # A lost quorum explains only these two failures: etcd runs without becoming ready, and a starting API server exits.
    case $1 in "etcd is not ready"* | "kube-apiserver "*) ;; *) return ;; esac
    # Ask each other member for /version, which it answers even without a quorum. The 1 counts this node's own member as running.
    # shellcheck disable=SC2086 # a list of words
    missing=$(missing_for_quorum version 1 $other_member_urls)
    [ -z "$missing" ] || fail "etcd has no quorum: no answer from $missing" "bring these members back, then apply again"
}

# _restart_with_old_files keep-new-etcd|restore-etcd: undo the exchange and restart, without checking etcd's quorum first.
_restart_with_old_files() {
    case $restarting in *kube-apiserver*) move_virtual_ip ;; esac
    _stop_kubelet_and_components
    if [ "$1" = keep-new-etcd ]; then
        _swap_and_start undo_exchange "$exchange"
    else
        # _protect_etcd_data may have marked etcd's manifest as `stays`. This argument restores such files too.
        _swap_and_start undo_exchange "$exchange" stays
    fi
}

# _fail_to_restore FAILURE: fail with instructions for a manual revert. The exchange stays open, because closing it would delete the
# old files.
_fail_to_restore() {
    end_suspension replacement
    fail "$1. The old files could not be restored" \
        "move each .upgrade-cp-old-* file over the file beside it (see $exchange/files), then restart the kubelet"
}

# After a revert, wait for the components. Held connections and leader Leases are released even if they do not become ready.
_await_old_components() {
    local failed=0
    await_components 300 || failed=1
    release_connections
    release_leader_leases
    return "$failed"
}

# _revert FAILURE OLD_VERSION: the new components did not become ready. Start the old ones again, and fail.
_revert() {
    local failure="$1" previous_version="$2" since etcd status why
    since=$stopped_at # the second restart overwrites stopped_at
    info "$failure"
    info "reverting this node to $previous_version"
    # Restore the old etcd, unless the new one is running and may already have converted the data.
    etcd=restore-etcd
    if find_member && ! { status=$(etcdctl 5 endpoint status -w json) && _storage_version_is "$old_etcd_minor" "$status"; }; then
        etcd=keep-new-etcd
    fi
    _restart_with_old_files "$etcd" || _fail_to_restore "$failure"
    _await_old_components || fail "$failure. The files of $previous_version are restored, but $why" \
        "read the logs in /var/log/pods and journalctl -u kubelet, fix the cause, then apply again"
    _end_replacement
    resume_virtual_ip
    fail "$failure. This node runs $previous_version again, after $(($(seconds_since_boot) - since)) s" \
        "fix the cause, then apply again"
}
