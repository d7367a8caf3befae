#!/bin/sh
# Test whether this node's control plane would start again with the files that it has now. Start its components up to COMPONENT from
# their live manifests, on an empty etcd and isolated as in try-control-plane. Nothing on the node changes. No step runs this action:
# confirm-configuration.sh does, before a restart. If it cannot run here, its last line says why, and it exits with
# `exit_cannot_validate`.

. "${0%/*}/../lib/action.sh"
include confirm-configuration configuration-files etcd-external image-files kubeconfig pod-root trial-capacity trial-control
include trial-data trial-errors trial-external-etcd trial-stages

check_argument COMPONENT "${1-}" 'etcd|kube-(apiserver|controller-manager|scheduler)'
version=$(manifest_tag kube-apiserver)
# The trial's libraries read these (trial-data.sh, trial-errors.sh). This is no rollback and no emulation.
backup=
emulated=
without_trial="make sure that the changed files are correct, or the component will not come back; then restart it yourself, and apply again"
umask 077

not_tried() {
    info "$1"
    exit "$exit_cannot_validate"
}

# require_host_volumes COMPONENT: an emptyDir volume gets its files from other containers, which do not run here.
require_host_volumes() {
    local pod path
    pod=$(static_pod "$manifests/$1.yaml" "$1")
    while read -r _ _ path; do
        if [ -n "$path" ] && [ -z "$(host_path "$1" "$path")" ] && printf '%s\n' "$pod" | paths_in_pod | grep -Fq " ${path%/}/"; then
            not_tried "$1 reads from $path, which is not a hostPath volume"
        fi
    done <<END
$(manifest_value "$1" mount)
END
}

case ${UPGRADE_CP_STAGE-} in
    copy)
        mount_trial_disk
        mkdir "$trial_dir/data"
        if etcd_is_external; then prepare_private_etcd "$manifests/kube-apiserver.yaml"; fi
        isolate_network "$@"
        ;;
    start) start_control "$1" || not_tried "the images of the running version cannot be mounted" ;;
    *)
        for component in $components; do
            require_host_volumes "$component"
            [ "$component" != "$1" ] || break
        done
        [ -n "$(kubeconfig_pem /etc/kubernetes/admin.conf client-certificate)" ] ||
            not_tried "this node has no /etc/kubernetes/admin.conf with a client certificate"
        find_image_mounter || not_tried "images cannot be mounted on this node: $unmountable"
        require_capacity_without_data
        run_with_private_mounts "$@" || exit
        info "the running version starts with these files"
        ;;
esac
