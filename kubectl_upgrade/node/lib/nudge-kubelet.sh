# Let the kubelet start changed static pods without delay. Such a pod has a new uid, and starts when its predecessor is
# gone. The kubelet looks for that only every 10 to 15 s (pkg/kubelet/pod_workers.go, backOffPeriod), but at once when
# the pod's mirror in the API changes.

include endpoint kubeconfig kubelet-pods

# Names of static pods of the control plane that have not begun to start.
waiting_static_pods() {
    kubelet_pods | static_pods_of | grep -v '"containerStatuses":' | sed 's/^{"metadata":{"name":"\([^"]*\)".*/\1/'
}

# change_mirror SERVER POD VALUE: set an annotation of the mirror pod to a value in JSON. The kubelet's user may do so
# through the pod's status, and only for pods of its own node.
change_mirror() {
    curl_as /etc/kubernetes/kubelet.conf --connect-timeout 2 --max-time 4 --fail --output /dev/null --request PATCH \
        --header 'Content-Type: application/merge-patch+json' \
        --data "{\"metadata\":{\"annotations\":{\"upgrade-cp/nudged\":$3}}}" \
        "$1/api/v1/namespaces/kube-system/pods/$2/status"
}

# Change the mirrors of waiting pods each second, until this is killed; nothing depends on it. The annotation disappears
# with the mirror, which the kubelet replaces next.
nudge_kubelet() {
    local told pod refusal
    told=
    while sleep 1; do
        server=$(server_of /etc/kubernetes/kubelet.conf) || continue
        for pod in $(waiting_static_pods); do
            grep -Fxqs "$pod" "$UPGRADE_CP_KEEP/nudged" || echo "$pod" >>"$UPGRADE_CP_KEEP/nudged"
            refusal=$(change_mirror "$server" "$pod" "\"$(cut -d ' ' -f 1 /proc/uptime)\"")
            if [ -z "$told" ] && printf '%s' "$refusal" | grep -q 'error: 403'; then
                told=yes
                say "the API refuses a change of the mirror pod $pod, so kubeadm takes longer on this node: $refusal"
            fi
        done
    done
}

# Remove the annotations that came too late and are on the new mirrors.
take_nudges_back() {
    local pod
    [ -e "$UPGRADE_CP_KEEP/nudged" ] && server=$(server_of /etc/kubernetes/kubelet.conf) || return 0
    while read -r pod; do
        change_mirror "$server" "$pod" null >/dev/null
    done <"$UPGRADE_CP_KEEP/nudged"
    rm -f "$UPGRADE_CP_KEEP/nudged"
}
