# Repeat a failed trial with the running version, as a control: it is started from its live manifests in the same way. If it fails
# alike although the live component is healthy, the trial lacks something that the pod has. The control gets an empty etcd, so data
# never makes it fail.
# `trial_dir` is the trial's directory (trial-stages.sh). The action defines:
#   not_tried WHY  end the action without a trial

include common component-health component-processes confirm-configuration etcd-external image-files pod-root static-pod
include trial-components trial-data trial-sockets trial-webhooks

_in_control=''

# Export UPGRADE_CP_CHANGED, the output of changed_since_start, and UPGRADE_CP_PROVEN, a list of components. A component is proven
# if it is ready with unchanged files, and so are those that it depends on. Only these get a control. Call it before entering the
# trial's namespaces.
find_proven_components() {
    local component
    # shellcheck disable=SC2046 # a list of words
    UPGRADE_CP_CHANGED=$(changed_since_start $(local_components))
    export UPGRADE_CP_CHANGED UPGRADE_CP_PROVEN=''
    for component in $(local_components); do
        if [ -z "$(pids_of "$component")" ] || ! is_ready "$component" || [ -n "$(changed_files_of "$component")" ]; then
            return
        fi
        UPGRADE_CP_PROVEN="$UPGRADE_CP_PROVEN $component"
    done
}

# changed_files_of COMPONENT: print the files that have changed since its live process started, on one line.
changed_files_of() {
    printf '%s\n' "${UPGRADE_CP_CHANGED-}" | sed -n "s/^$1 //p" | comma_list
}

# run_control COMPONENT ERROR: call it when a component has failed in the trial. If the control fails with the same cause, it ends
# the action through not_tried. Returns 0 if the control became ready, so that the new version is at fault, and otherwise 1.
#
# The control runs in a subshell, with `_in_control` set. If it fails, the same error handling calls this function a second time,
# which then only prints the cause for the first call to compare.
run_control() {
    local failure outcome component
    # Versions wrap an error differently, but its last two parts are the cause. Ports and durations vary.
    failure="$1 $(printf '%s\n' "$2" | awk -F ': ' '{ print (NF > 1 ? $(NF - 1) : ""), $NF }' | tr -d '0-9"\134')"
    if [ -n "$_in_control" ]; then
        printf '%s\n' "$failure"
        exit 1
    fi
    case "${UPGRADE_CP_PROVEN-} " in *" $1 "*) ;; *) return 1 ;; esac
    if [ -z "$2" ] || _is_fault_of_node "$1" "$2"; then
        return 1
    fi
    info "$1 has failed; starting the running version in the same way, to compare"
    for component in $components etcd; do
        if component_runs "$component" 2>/dev/null; then kill_component "$component"; fi
    done
    outcome=$({ _in_control=yes && start_control "$1" && echo ready; } 2>/dev/null | tail -n 1)
    [ "$outcome" != "$failure" ] ||
        not_tried "$1 is healthy on this node, but its running version also fails in the trial, which has no network, init containers, sidecars or emptyDir volumes: $2"
    [ "$outcome" = ready ]
}

# _is_fault_of_node COMPONENT ERROR: succeed if the error shows a real fault, which spares the live process but would stop the next
# one. That is the case if it concerns the node's own KMS plugin, token signer or certificates, or names a missing file in a
# hostPath volume, because the trial uses all of these. It also is if the component had become the leader, since the live one may be
# a follower.
_is_fault_of_node() {
    local path file logged='certificate has expired|expired certificate|failed to create connection to unix socket|acquired lease'
    if printf '%s\n' "$2" | grep -Eqi 'kms|signer' || grep -Eaq "$logged" "$trial_dir/$1/log"; then
        return 0
    fi
    printf '%s\n' "$2" | grep -o '/[^ ":,\]*' | while read -r path; do
        file=$(host_path "$1" "$path")
        [ -z "$file" ] || [ -e "$file" ] || echo "$file"
    done | grep -q .
}

# start_control COMPONENT: start it after those that it depends on. It exits if one of them fails, and returns 1 if it cannot start them.
# This deletes the trial's data, and sets `trial_dir` and `components` to those of the control.
start_control() {
    local trial="$trial_dir" component name
    rm -rf "$trial/data/member"
    trial_dir=$trial/control components=$(local_components)
    mkdir "$trial_dir" && ln -s "$trial/data" "$trial/addresses" "$trial_dir" && find_image_mounter || return
    for component in $components; do
        add_pod "$component" "$manifests/$component.yaml"
        build_pod_root "$component" "$(manifest_image "$component")" && close_sockets "$component" || return
    done
    set_up_network
    if etcd_is_external; then
        ln -s "$trial/etcd" "$trial_dir" && start_component etcd
    else
        name=$(manifest_flag etcd name)
        start_component etcd --initial-cluster-state=new "--initial-cluster=$name=$(manifest_flag etcd initial-advertise-peer-urls)"
    fi
    await_component etcd etcd_serves
    if [ "$1" != etcd ]; then
        validate_omitted_settings
        remove_webhooks
        for component in $kubernetes_components; do
            start_component "$component"
            await_component "$component" component_is_ready "$component"
            [ "$component" != "$1" ] || break
        done
    fi
    return 0
}
