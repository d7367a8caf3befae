# Run `kubeadm upgrade`. Only its exit code decides whether it has succeeded.

include manifest-hashes before-stop apiserver-grace require-version stale-pods nudge-kubelet render-manifests kept-settings sandbox-image
include kept-manifests kubeadm-health-check kubeadm-copies etcd-quorum exchange-undo virtual-ip-move kubeadm-flags restored-pods
include kubelet-backup component-processes confirm-configuration

# set by read_optional_arguments
grace='' nudge='' emulated='' preflight_done=''

# kubeadm_upgrade RESTARTS PATCHES IGNORED ARGUMENT…: run `kubeadm upgrade ARGUMENT…`, and preserve the settings that the plan keeps. If
# kubeadm fails, report that and exit with its code.
#   RESTARTS    what this command restarts: etcd, apiserver or none
#   PATCHES     standard to use /etc/kubernetes/patches, or none
#   IGNORED     the names of the preflight errors to ignore, separated by commas, or none
#   ARGUMENT…   such as `apply VERSION`, `node`, or `node phase addon all`
kubeadm_upgrade() {
    local restarted="$1" ignored="$3" skipped code copies helpers=''
    [ "$2" = none ] || [ -d /etc/kubernetes/patches ] || fail "no /etc/kubernetes/patches on this node" \
        "put the cluster's kubeadm patches there, or plan again without patches"
    find_patches "$2"
    shift 3
    # From here on, $2 is `phase` if kubeadm runs only one phase, and $3 is the name of that phase.
    if [ "${3-}" != addon ] && keeps_manifest_edits; then
        read_configuration "$(kubeadm version -o short </dev/null)"
        patch_manifests kubeadm
    fi
    [ -z "$all_patches" ] || set -- "$@" --patches "$all_patches"
    [ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
    [ -z "$emulated" ] || require_emulation "$emulated"
    skipped=$(skipped_phases | paste -s -d ,)
    if [ -n "$skipped" ] && [ "${2-}" != phase ]; then
        set -- "$@" "--skip-phases=$skipped"
    fi
    info "kubeadm upgrade $*"
    if [ "${2-}" != phase ]; then
        back_up_kubelet_config || fail_to_write "$kubelet_config_backup"
    fi
    record_mounted_credentials
    _before_restart "$restarted"
    # if kubeadm fails, the hashes of an earlier call are out of date
    rm -f "$UPGRADE_CP_KEEP/manifests"
    if [ -n "$grace" ] && find_apiserver; then start_helper shorten_grace "$grace"; fi
    [ -z "$nudge" ] || start_helper nudge_kubelet
    if record_previous_manifests; then start_helper watch_new_static_pods; fi
    copies=$(kubeadm_copies)
    while :; do
        run_kubeadm with_plain_flags '' with_proxies kubeadm upgrade "$@"
        code=$?
        should_repeat_kubeadm || break
        _before_restart "$restarted"
    done
    record_kubeadm_copies "$copies"
    stop_helpers
    remove_nudges
    if [ "$code" -eq 0 ]; then
        # a missing record must not make kubeadm run again
        record_manifest_hashes >/dev/null ||
            info "cannot write $UPGRADE_CP_KEEP/manifests: this run will not notice further changes to this node's manifests"
        resume_virtual_ip
        accept_written_files
        restart_stale_pods
        restore_kept_objects
        if [ "${2-}" != phase ]; then
            require_kept_fields /var/lib/kubelet/config.yaml "the kubelet has not been restarted"
            drop_flag_gates ''
        fi
        return 0
    fi
    report_restored_pod
    report_failure "kubeadm upgrade exited with code $code" \
        "fix the error in its output above, then apply again: kubeadm resumes where it stopped."
    printf 'If a static pod fails, kubeadm restores it from its backups in /etc/kubernetes/tmp.\n'
    [ ! -e "$UPGRADE_CP_KEEP/kubelet-server" ] ||
        info "Until then this node's kubelet uses $(sed -n 2p "$UPGRADE_CP_KEEP/kubelet-server"); abort reverts that."
    exit "$code"
}

# _before_restart RESTARTS: check that the components can be restarted safely, or fail the action, and prepare etcd or the virtual IP for
# the restart.
_before_restart() {
    [ "$1" != none ] || return 0
    require_sandbox_image
    # shellcheck disable=SC2046 # a list of words
    confirm_tried_configuration $(local_components)
    case $1 in
        etcd) before_etcd_stops || fail_for_quorum "run kubeadm, which restarts etcd" ;;
        apiserver) move_virtual_ip ;;
    esac
}

# Print the phases that kubeadm skips. Add-ons wait during an emulation, because kube-proxy must not be newer than the emulated minor.
skipped_phases() {
    if [ -n "$emulated" ]; then
        echo addon
    elif [ -n "$(deleted_add_ons)" ] && has_add_on_phases; then
        deleted_add_ons | sed 's,^,addon/,'
    fi
    [ -z "$preflight_done" ] || echo preflight
}

# Print RESTARTS for `kubeadm upgrade apply` and `node`. Whenever kubeadm replaces the API server it restarts etcd too, even with
# the same manifest (upgradeComponent in staticpods.go). It also restarts an etcd whose manifest was edited, which `plan` reports.
expected_restarts() {
    local etcd new
    etcd=$(manifest_tag etcd)
    if [ -n "$etcd" ] && new=$(kubeadm version -o short </dev/null) && [ "$new" = "$(manifest_tag kube-apiserver)" ] &&
        kubeadm config images list --kubernetes-version "$new" 2>/dev/null </dev/null | grep -Fq "/etcd:$etcd"; then
        echo none
    else
        echo etcd
    fi
}

# start_helper FUNCTION ARGS…: run it in the background while kubeadm runs, and add PID:START_TIME to the list `helpers`.
start_helper() {
    "$@" &
    helpers="$helpers $!:$(process_start "$!")"
}

# Stop the helpers that still run. A PID may have been reused, so the start time is compared too.
stop_helpers() {
    local helper begun
    for helper in $helpers; do
        begun=${helper#*:}
        if [ -n "$begun" ] && [ "$(process_start "${helper%:*}")" = "$begun" ]; then
            kill "${helper%:*}"
        fi
    done
}

# read_optional_arguments ARGUMENT…: validate the optional arguments of an action, and set a variable for each; it is empty without it.
#   apiserver-grace=SECONDS   `grace`: shorten the old API server's shutdown
#   nudge-kubelet=yes         `nudge`: make the kubelet start new static pods at once
#   emulated=MINOR            `emulated`: the new components emulate this minor
#   preflight=done            `preflight_done`: skip kubeadm's preflight checks
read_optional_arguments() {
    local pin
    for pin; do
        case $pin in
            nudge-kubelet=yes) nudge=yes ;;
            preflight=done) preflight_done=yes ;;
            emulated=*)
                check_argument PIN "$pin" 'emulated=1\.[0-9]{1,4}'
                emulated=${pin#*=}
                ;;
            *)
                check_argument PIN "$pin" 'apiserver-grace=([5-9]|[12][0-9])'
                grace=${pin#*=}
                ;;
        esac
    done
}

# check_ignored_errors IGNORED: validate this argument of kubeadm_upgrade. `all` is refused, because it would hide errors that no waiver
# accepts.
check_ignored_errors() {
    check_argument IGNORED "$1" 'none|[A-Za-z][A-Za-z0-9-]*(,[A-Za-z][A-Za-z0-9-]*)*'
    case ",$1," in *,[aA][lL][lL],*) check_argument IGNORED "$1" none ;; esac
}

require_admin_conf() {
    [ -e /etc/kubernetes/admin.conf ] || fail "no /etc/kubernetes/admin.conf on this node" \
        "create it (kubeadm init phase kubeconfig admin), or plan with a first control plane that has it"
}
