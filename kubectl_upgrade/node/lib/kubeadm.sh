# Run kubeadm's upgrade and judge it by its exit code alone.

include own-manifests etcd-quorum put-back virtual-ip-move before-stop apiserver-grace emulation stale-pods
include nudge-kubelet kubeadm-objects kept-settings

# upgrade PATCHES IGNORED COMMAND…: PATCHES none|standard, IGNORED none or names of preflight errors with commas. The
# grace of the old API server is shortened if `grace` is set, and the kubelet is nudged if `nudge` is. While the new programs
# behave as the minor `emulated`, add-ons wait: kube-proxy must not be newer than what API servers behave as. `checked` skips
# the preflight.
upgrade() {
    local skipped code
    [ "$1" = none ] || [ -d /etc/kubernetes/patches ] || fail "no /etc/kubernetes/patches on this node" \
        "put the cluster's kubeadm patches there, or plan again without patches"
    find_patches "$1"
    ignored=$2
    shift 2
    [ -z "$all_patches" ] || set -- "$@" --patches "$all_patches"
    [ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
    [ -z "$emulated" ] || demand_emulation "$emulated"
    skipped="${emulated:+,addon}$checked"
    [ -z "$skipped" ] || set -- "$@" "--skip-phases=${skipped#,}"
    say "kubeadm upgrade $*"
    note_mounted_credentials
    if ! etcd_stays; then
        before_etcd_stops || refuse_for_quorum "run kubeadm, which restarts etcd"
    elif ! apiserver_stays; then
        move_virtual_ip
    fi
    # if kubeadm fails, no hashes of an earlier call may stay
    rm -f "$UPGRADE_CP_KEEP/manifests"
    helpers=
    if [ -n "$grace" ] && find_apiserver; then
        beside shorten_grace "$grace"
    fi
    [ -z "$nudge" ] || beside nudge_kubelet
    # a KUBECONFIG of somebody's would take the place of kubeadm's own files
    env -u KUBECONFIG kubeadm upgrade "$@" </dev/null
    code=$?
    end_helpers
    take_nudges_back
    if [ "$code" -eq 0 ]; then
        # kubeadm is done and must not run again for want of a record
        keep_manifests >/dev/null ||
            say "cannot write $UPGRADE_CP_KEEP/manifests: changes of manifests on this node go unnoticed in this run"
        resume_virtual_ip
        restart_stale_pods
        give_objects_back
        return 0
    fi
    printf 'Failed: kubeadm upgrade ended with exit code %s\n' "$code"
    printf 'What to do: read its words above and put the cause right, then apply again: kubeadm goes on from what is\n'
    printf 'done. A static pod that fails is put back by kubeadm itself; its backups lie in /etc/kubernetes/tmp.\n'
    [ ! -e "$UPGRADE_CP_KEEP/kubelet-server" ] ||
        say "Until then this node's kubelet talks to $(sed -n 2p "$UPGRADE_CP_KEEP/kubelet-server"); abort puts that back."
    exit "$code"
}

# Does kubeadm leave this node's etcd alone? It restarts it, with another manifest or the same, whenever it replaces the API
# server (staticpods.go, upgradeComponent). (And where somebody has changed what kubeadm renders: `plan` tells.)
etcd_stays() {
    local etcd new
    etcd=$(manifest_tag etcd)
    old=$(manifest_tag kube-apiserver)
    [ -n "$etcd" ] && new=$(kubeadm version -o short </dev/null) && [ "$new" = "$old" ] &&
        kubeadm config images list --kubernetes-version "$new" 2>/dev/null </dev/null | grep -Fq "/etcd:$etcd"
}

# Does kubeadm leave the API server alone, too?
apiserver_stays() {
    [ "$(kubeadm version -o short </dev/null)" = "$(manifest_tag kube-apiserver)" ]
}

# beside FUNCTION ARGS…: run it in the background while kubeadm runs.
beside() {
    "$@" &
    helpers="$helpers $!:$(begin_of "$!")"
}

# Stop the helpers that still run. Their pids may belong to other processes by now, so the start is compared, too.
end_helpers() {
    local helper begun
    for helper in $helpers; do
        begun=${helper#*:}
        if [ -n "$begun" ] && [ "$(begin_of "${helper%:*}")" = "$begun" ]; then
            kill "${helper%:*}"
        fi
    done
}

# further_arguments PIN…: sets `grace` to its seconds, `nudge` to yes, `emulated` to a minor and `checked` to the preflight's
# phase; each is empty without its pin.
further_arguments() {
    local pin
    grace=
    nudge=
    emulated=
    checked=
    for pin; do
        case $pin in
            nudge-kubelet=yes) nudge=yes ;;
            preflight=done) checked=,preflight ;;
            emulated=*)
                argument PIN "$pin" 'emulated=1\.[0-9]{1,4}'
                emulated=${pin#*=}
                ;;
            *)
                argument PIN "$pin" 'apiserver-grace=([5-9]|[12][0-9])'
                grace=${pin#*=}
                ;;
        esac
    done
}

# Never `all`: that would hide errors which nobody has accepted.
ignorable='none|[A-Za-z][A-Za-z0-9-]*(,[A-Za-z][A-Za-z0-9-]*)*'
ignored_argument() {
    argument IGNORED "$1" "$ignorable"
    case ",$1," in *,[aA][lL][lL],*) argument IGNORED "$1" none ;; esac
}
