# Keep the reason why a static pod has failed during `kubeadm upgrade`. When kubeadm gives up, it restores the previous manifests
# (rollbackOldManifests in staticpods.go). The kubelet then deletes the failed pod with its log, and the node looks healthy again.

include static-pod-health timed-logs container-runtime component-processes static-pod tagged-lines common

# The directory with these files for each component:
#   COMPONENT.previous   the checksum of its manifest before kubeadm started
#   COMPONENT.health     why it was down at the last examination
#   COMPONENT.failures   one empty line for each consecutive examination at which it was down
_watched=$UPGRADE_CP_KEEP/watched-pods

# Remember the manifests, before kubeadm starts. Returns 1 if the node has none, or if they cannot be recorded.
record_previous_manifests() {
    local component
    rm -rf "$_watched"
    [ -n "$(local_components)" ] && mkdir "$_watched" || return 1
    for component in $(local_components); do
        cksum <"$manifests/$component.yaml" >"$_watched/$component.previous"
    done
}

# _has_previous_manifest COMPONENT: is its manifest the same as before kubeadm started?
_has_previous_manifest() {
    [ "$(cksum 2>/dev/null <"$manifests/$1.yaml")" = "$(cat "$_watched/$1.previous" 2>/dev/null)" ]
}

# Examine the components with a new manifest every ten seconds, until this is stopped. For the functions that it calls, `scratch` is
# a directory, and `cri_socket` and `cri_seconds` say how to reach the container runtime.
watch_new_static_pods() {
    local component scratch="$_watched/scratch" cri_socket cri_seconds=8
    exec >/dev/null 2>&1 </dev/null
    while sleep 10; do
        for component in $(local_components); do
            ! _has_previous_manifest "$component" || continue
            rm -rf "$scratch" && mkdir "$scratch" || return
            cri_socket=$(runtime_endpoint | sed 's,^unix://,,')
            unit_log kubelet >"$scratch/journal"
            (test_component "$component") >"$scratch/found"
            # kubeadm may have given up meanwhile
            ! _has_previous_manifest "$component" || continue
            if [ -s "$scratch/found" ]; then
                echo "now $(date +%s)" >>"$scratch/found"
                mv "$scratch/found" "$_watched/$component.health"
                echo >>"$_watched/$component.failures"
            else
                rm -f "$_watched/$component.health" "$_watched/$component.failures"
            fi
        done
    done
}

# Report the first component that was down when kubeadm restored its manifest. One that has failed fewer than three examinations in a
# row was probably still starting.
report_restored_pod() {
    local component
    for component in $(local_components); do
        if [ -e "$_watched/$component.failures" ] && [ "$(wc -l <"$_watched/$component.failures")" -ge 3 ] &&
            _has_previous_manifest "$component"; then
            report_health <"$_watched/$component.health"
            return
        fi
    done
}
