# Make the kubelet start changed static pods without delay. Such a pod has a new uid, and starts once its predecessor is gone. The
# kubelet checks for that only every 10 to 15 s (backOffPeriod in pkg/kubelet/pod_workers.go), but immediately when the mirror pod
# changes.

include endpoint kubeconfig kubelet-pods

# Print the names of the control plane's static pods that have no container yet.
waiting_static_pods() {
    kubelet_pods | static_pods_of | grep -v '"containerStatuses":' | sed 's/^{"metadata":{"name":"\([^"]*\)".*/\1/'
}

# annotate_mirror_pod SERVER POD JSON_VALUE: set the annotation upgrade-cp/nudged, or remove it with the value null. Prints curl's error
# if that fails. A kubelet may annotate its own pods through their status subresource.
annotate_mirror_pod() {
    curl_as /etc/kubernetes/kubelet.conf \
        --connect-timeout "$((2 * SLOWNESS))" --max-time "$((4 * SLOWNESS))" --fail --output /dev/null --request PATCH \
        --user-agent upgrade-cp --header 'Content-Type: application/merge-patch+json' \
        --data "{\"metadata\":{\"annotations\":{\"upgrade-cp/nudged\":$3}}}" \
        "$1/api/v1/namespaces/kube-system/pods/$2/status"
}

# Annotate the mirrors of waiting pods every second until killed. A failure only costs time. The annotation disappears when the
# kubelet replaces the mirror pod.
nudge_kubelet() {
    local reported='' server pod refusal
    while sleep 1; do
        server=$(server_of /etc/kubernetes/kubelet.conf) || continue
        for pod in $(waiting_static_pods); do
            grep -Fxqs "$pod" "$UPGRADE_CP_KEEP/nudged" || echo "$pod" >>"$UPGRADE_CP_KEEP/nudged"
            refusal=$(annotate_mirror_pod "$server" "$pod" "\"$(cut -d ' ' -f 1 /proc/uptime)\"")
            if [ -z "$reported" ] && printf '%s' "$refusal" | grep -q 'error: 403'; then
                reported=yes
                info "the API refuses a change of the mirror pod $pod, so kubeadm takes longer on this node: $refusal"
            fi
        done
    done
}

# Remove annotations that arrived late and ended up on the new mirror pods.
remove_nudges() {
    local server pod
    [ -e "$UPGRADE_CP_KEEP/nudged" ] && server=$(server_of /etc/kubernetes/kubelet.conf) || return 0
    while read -r pod; do
        annotate_mirror_pod "$server" "$pod" null >/dev/null
    done <"$UPGRADE_CP_KEEP/nudged"
    rm -f "$UPGRADE_CP_KEEP/nudged"
}
