# Keep a copy of config.yaml as it was before the last run that replaced it.

include files kubelet-args

kubelet_config_backup=$kubeadm_kubelet_config.upgrade-cp-backup

# Make that copy, unless this run has done so. Returns 1 if it cannot be written.
back_up_kubelet_config() {
    local made="$UPGRADE_CP_KEEP/kubelet-backed-up"
    if [ -e "$made" ] || [ ! -f "$kubeadm_kubelet_config" ]; then
        return 0
    fi
    cp -L --preserve=all "$kubeadm_kubelet_config" "$kubelet_config_backup" &&
        flush "$kubelet_config_backup" "${kubelet_config_backup%/*}" && true >"$made" && flush "$UPGRADE_CP_KEEP"
}
