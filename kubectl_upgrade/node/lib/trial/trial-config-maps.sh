# In the trial, let the new kubeadm rewrite its ConfigMaps in the copy, and report them as they were and as they are then.
# Nothing here fails the trial. `trial_dir` is its directory (trial-stages.sh).

include common files find-kubeadm kept-settings kubeconfig local-apiserver saved-objects tagged-lines trial-settings

upgraded_config_maps='kubeadm-config kubelet-config kube-proxy coredns'

# Print a hash of what the result depends on, besides the manifests: the live ConfigMaps, and the settings that the plan keeps or gives up.
config_maps_hash() {
    local server name answer code
    server=$(local_apiserver 2>/dev/null)
    {
        for name in $upgraded_config_maps; do
            request_as_admin "$server$config_maps/$name"
            printf '%s\n' "$answer"
        done
        cat "$kept_objects" "$lost_names"
    } 2>/dev/null | sha256sum | cut -d ' ' -f 1
}

# read_config_maps old|new: report each ConfigMap of the copy.
read_config_maps() {
    local name answer code file="$trial_dir/config-map"
    for name in $upgraded_config_maps; do
        rm -f "$file"
        if { request_as_admin "$url$config_maps/$name" && printf '%s\n' "$answer" >"$file"; } || [ "$code" = 404 ]; then
            report_document "configmaps/$name" "$1" "$file"
        else
            report_no_document "configmaps/$name" "the trial's API server answered $code"
        fi
    done
}

# _no_documents WHY NAME…
_no_documents() {
    local why="$1" name
    shift
    for name; do report_no_document "configmaps/$name" "$why"; done
}

# rewrite_config_maps all|add-ons: run the phases of kubeadm that write them, and report the result. Returns 1 if one has failed.
rewrite_config_maps() {
    local output="$trial_dir/kubeadm-output" failed=0
    if ! (upgrade_copied_add_ons) >/dev/null 2>&1; then
        _no_documents "kubeadm failed in the trial: $(_kubeadm_error "$output")" kube-proxy coredns
        failed=1
    elif grep -qsi 'skipping upgrade of addons' "$output"; then
        _no_documents "kubeadm does not write it while the control plane nodes have different versions" kube-proxy coredns
    fi
    # Last, because in v1.34 it also removes the runtime's socket from the copy's Node, without which no other phase runs.
    if [ "$1" = all ] && ! (kubeadm_on_copy upload-config all) >"$output.upload" 2>&1; then
        _no_documents "kubeadm failed in the trial: $(_kubeadm_error "$output.upload")" kubeadm-config kubelet-config
        failed=1
    fi
    read_config_maps new
    return "$failed"
}

_kubeadm_error() {
    grep -sv 'To see the stack trace' "$1" | tail -n 1 | one_line 500
}
