# Put a node in place: its static pods, their files and the kubelet change in one restart, or not at all. A worker has the
# kubelet alone.

include own-manifests etcd-member etcd-quorum put-back virtual-ip-move before-stop stale-pods kubelet-health await-etcd
include exchange static-programs

# A trial has told how long the API server needs with these data.
patience() {
    local needed
    needed=$(sed -n 's/^seconds //p' "$UPGRADE_CP_KEEP"/tried-* 2>/dev/null | sort -n | tail -n 1)
    if [ -z "$needed" ]; then echo 300; elif [ "$needed" -lt 12 ]; then echo 60; else echo $((5 * needed)); fi
}

components='etcd kube-apiserver kube-controller-manager kube-scheduler'

# The programs whose manifests change. All of them where certificates change, which they read when they start, or where the
# kubelet gets another minor: it gives each pod a new identity. An API server without its etcd answers nobody, and the kubelet
# would wait for it before it starts the new etcd: both end.
concerned() {
    local kubelet running component files file
    kubelet=$(exchanged | grep '/kubelet$')
    if [ -n "$kubelet" ]; then kubelet=$(coming "$kubelet"); else kubelet=$(kubelet_program); fi
    running=$(running_kubelet) || running=$("$(kubelet_program)" --version </dev/null)
    if exchanged | grep -q '\.crt$' || [ "$(line_of "$kubelet")" != "${running%.*}" ]; then
        present
    else
        for component in $(present); do
            case $component in kube-apiserver) files="etcd $component" ;; *) files=$component ;; esac
            for file in $files; do
                ! exchanged | grep -Fxq "$manifests/$file.yaml" || { echo "$component" && break; }
            done
        done
    fi
}

# line_of KUBELET: Kubernetes v1.37 of a kubelet 1.37.3.
line_of() {
    "$1" --version </dev/null | cut -d . -f 1,2
}

# Print the version of this control plane, or of a worker's kubelet.
version_here() {
    tag_of kube-apiserver | grep . || "$(kubelet_program)" --version </dev/null | cut -d ' ' -f 2
}

present() {
    local component
    for component in $components; do
        [ ! -e "$manifests/$component.yaml" ] || echo "$component"
    done
}

# Settle what an attempt left that died: new files stay if all of them are in place and the programs are ready.
finish_earlier_exchange() {
    local path
    adopt_suspension
    if [ ! -e "$exchange/open" ]; then
        # it has changed nothing, or the kubelet has put everything back
        forget_exchange "$exchange"
        return
    fi
    say "an earlier attempt was cut off"
    # shellcheck disable=SC2046 # a list of words
    if [ -z "$(exchanged | while IFS= read -r path; do [ ! -e "$(coming "$path")" ] || echo "$path"; done)" ] &&
        await_programs 30 kubelet $(present); then
        close_exchange
        return
    fi
    minor_of_etcd=
    concerned=$(present)
    etcd_stays=yes
    restart_as_before
    # shellcheck disable=SC2046 # a list of words
    await_programs 300 kubelet $(present) || fail "$why" "see why on this node, then apply again"
    close_exchange
}

# replace_by FOLDER [VERSION]: the files in it, below folders like those of /, take the places of the node's. A kubelet of
# VERSION runs afterwards, also one that was on the disk before and never started.
replace_by() {
    prepare_exchange "$1"
    rm -rf "$1"
    replace_by_prepared "${2-}"
}

# Does a kubelet of another version run?
another_runs() {
    local running
    running=$(running_kubelet) && [ "$running" != "Kubernetes $1" ]
}

# replace_by_prepared [VERSION]: the same with the files that prepare_exchange has laid beside the node's.
replace_by_prepared() {
    local concerned was
    if [ ! -s "$exchange/files" ] && { [ -z "$1" ] || ! another_runs "$1"; }; then
        forget_exchange "$exchange"
        say "every file of this node is as it should be"
        keep_manifests >/dev/null
        resume_virtual_ip
        restart_stale_pods
        return
    fi
    concerned=$(concerned)
    was=$(version_here)
    hold_newer_etcd
    note_mounted_credentials
    others=
    case $concerned in
        *etcd*) before_etcd_stops || { forget_exchange "$exchange" && refuse_for_quorum "restart this control plane"; } ;;
        *kube-apiserver*) move_virtual_ip ;;
    esac
    rm -f "$UPGRADE_CP_KEEP/manifests"
    open_exchange
    stop_all_but_etcd
    case $concerned in *etcd*) quorum_holds || keep_etcd ;; esac
    why="the new files could not be put in place"
    # shellcheck disable=SC2046 # a list of words
    if stop_etcd_and_start_with exchange_files && await_programs "$(patience)" kubelet $(present); then
        close_exchange
        keep_manifests >/dev/null ||
            say "cannot write $UPGRADE_CP_KEEP/manifests: changes of manifests on this node go unnoticed in this run"
        say "$(version_here) was ready $(($(seconds_since_boot) - away)) s after $was was told to end"
        resume_virtual_ip
        restart_stale_pods
        return
    fi
    leave_without_quorum
    go_back
}

# Another member has failed while the API server shut down, which can take minutes. No file has changed yet, and the kubelet starts
# the same components again.
keep_etcd() {
    start_kubelet
    close_exchange
    keep_manifests >/dev/null
    refuse_for_quorum "finish restarting this control plane"
}

# The former programs would have no quorum either. So the new ones stay, and serve as soon as the other members are back. The
# exchange stays open: it is settled when this action runs again, or undone when the kubelet starts again before that.
leave_without_quorum() {
    local missing
    case $why in "etcd is not ready"* | "kube-apiserver is not ready"*) ;; *) return ;; esac
    # shellcheck disable=SC2086 # a list of words
    missing=$(missing_for_quorum version 1 $others)
    [ -z "$missing" ] || fail "etcd has no quorum: no answer from $missing" \
        "bring these members back, then apply again"
}

stop_all_but_etcd() {
    away=$(seconds_since_boot)
    systemctl stop kubelet
    # shellcheck disable=SC2086 # a list of words
    end_all_but_etcd $concerned
}

# stop_etcd_and_start_with COMMAND…: run it while neither the kubelet nor the components concerned run.
stop_etcd_and_start_with() {
    local changed
    case $concerned in *etcd*) end_program etcd 8 ;; esac
    "$@"
    changed=$?
    start_kubelet
    return "$changed"
}

start_kubelet() {
    : >"$exchange/started"
    systemctl reset-failed kubelet 2>/dev/null
    systemctl start kubelet || say "the kubelet does not start"
}

# Restart with the former files. This is recovery, so the quorum guard does not apply.
restart_as_before() {
    case $concerned in *kube-apiserver*) move_virtual_ip ;; esac
    stop_all_but_etcd
    stop_etcd_and_start_with put_all_back
}

# etcd of an earlier minor cannot read what a later one has written when all members run that. So after a power cut the new
# one stays: the trial has started it, and every API server can use it.
hold_newer_etcd() {
    local coming_etcd coming_minor
    minor_of_etcd=$(tag_of etcd | cut -d . -f 1,2)
    coming_etcd=$(image_of "$(coming "$manifests/etcd.yaml")" 2>/dev/null)
    coming_etcd=${coming_etcd##*:}
    coming_minor=$(printf '%s' "$coming_etcd" | cut -d . -f 1,2)
    if [ -z "$coming_etcd" ] || [ "$minor_of_etcd" = "$coming_minor" ]; then return 0; fi
    if older "$coming_minor" "$minor_of_etcd"; then
        await_member
        if ! is_stored_as "$coming_minor"; then
            forget_exchange "$exchange"
            fail "etcd $coming_minor cannot read what $minor_of_etcd has stored; nothing was changed" \
                "let the step allow-etcd-downgrade run before this one: plan again"
        fi
    fi
    sed -i 's,^replaced \(.*/etcd\.yaml\)$,stays \1,' "$exchange/files"
}

# is_stored_as MINOR: does etcd's `status` say that its data are in the form of that minor? Before 3.6 it does not say, and never
# changes it.
is_stored_as() {
    ! printf '%s' "$status" | grep -Eo '"storageVersion":"[0-9]+\.[0-9]+' | grep -Fqv "\"$1"
}

put_all_back() {
    if [ -n "$etcd_stays" ]; then undo_exchange "$exchange"; else undo_exchange "$exchange" stays; fi
}

# What is new did not come up: let the former programs run again, and say why.
go_back() {
    local failure since
    failure=$why
    since=$away
    say "$failure"
    say "putting this node back to $was"
    etcd_stays=
    # the new one may not answer any more: then its predecessor is tried
    ! find_member || { status=$(etcdctl 6 --command-timeout 5s endpoint status -w json) && is_stored_as "$minor_of_etcd"; } ||
        etcd_stays=yes
    restart_as_before || fail "$failure. The former files could not be put back" \
        "look for .upgrade-cp-old-* beside the files that $exchange/files names, move them back by hand, and restart the kubelet"
    # shellcheck disable=SC2046 # a list of words
    if await_programs 300 kubelet $(present); then
        close_exchange
        resume_virtual_ip
        fail "$failure. This node runs $was again, after $(($(seconds_since_boot) - since)) s" \
            "put the cause right, then apply again"
    fi
    fail "$failure. The files of $was are back, but $why" \
        "read the words above, and see the logs in /var/log/pods and of the kubelet; then apply again"
}
