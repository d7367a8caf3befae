# Stage the new files of a control plane, and tell whether files that were staged before a drain can still be used.
# To stage a file is to write its new version ahead of time, so that an exchange (exchange.sh) only has to move it into place.

include exchange exchange-undo node-copy new-kubelet find-kubeadm kubelet-sources
include static-pod render-manifests local-apiserver kubeconfig binary-paths

# stage_control_plane VERSION PATCHES FAMILY [EMULATED]: let kubeadm write the files for VERSION into a copy of the node's directories,
# and stage them. PATCHES is none or standard, and FAMILY is the node's package family. EMULATED is the earlier minor version that the
# components emulate, if any. The kubelet is included only without it.
stage_control_plane() {
    find_kubeadm "$1"
    if [ -n "${4-}" ]; then
        write_control_plane_files "$1" "$2"
    else
        write_control_plane_files "$1" "$2" kubelet
        add_kubelet "$1" "$3" "$node_copy"
    fi
    _try_again_if_changed "$1" "${4-}"
    prepare_exchange "$node_copy"
    rm -rf "$node_copy"
}

# _try_again_if_changed VERSION EMULATED: repeat the trial if the new manifests are not among those that have passed it, for example
# because kubeadm-config has changed since. Exits if the trial fails, and does nothing if the run had no trial.
_try_again_if_changed() {
    local tried="$UPGRADE_CP_KEEP/tried-$1${2:+-as-$2}"
    if [ ! -e "$tried" ] || grep -Fxq "$(hash_of_manifests "$node_copy$manifests")" "$tried"; then
        return 0
    fi
    info "the manifests have changed since the trial: repeating it"
    /bin/sh "${0%/*}/try-control-plane.sh" "$1" ${2:+"emulated=$2"} || exit
}

# Print a fingerprint of the inputs of stage_control_plane: kubeadm-config, the kubelet's configuration and binary, the manifests,
# certificates, kubeconfigs and proxy variables. Returns 1 if the API server does not answer.
control_plane_sources() {
    local server code answer
    server=$(local_apiserver 2>/dev/null) && call_api kubelet.conf "$server$config_maps/kubeadm-config" || return
    printf '%s\n' "$answer" | sha256sum
    kubelet_sources
    find -L "$manifests" "$(certificates_directory)" /etc/kubernetes/*.conf \
        -type f ! -name '.upgrade-cp-*' -exec sha256sum {} + 2>/dev/null | sort | sha256sum
    stat -L -c '%i %Z' "$(kubelet_binary)"
    proxy_variables | sha256sum
}

# Print a fingerprint of the staged files: the name, size and ctime of each, because any write changes the ctime. It also includes
# instance-config.yaml, an input that staging itself may create.
staged_files_state() {
    local path
    cat /var/lib/kubelet/instance-config.yaml 2>/dev/null
    exchanged_paths | while IFS= read -r path; do stat -c '%n %s %z' "$(staged_path "$path")" 2>&1; done
}

# is_staged VERSION: has prepare-control-plane staged it, and have neither the files nor their inputs changed since?
is_staged() {
    local sources
    [ -e "$exchange/prepared" ] || return 1
    sources=$(control_plane_sources) && [ "$(echo "$1" "$sources" && staged_files_state)" = "$(cat "$exchange/prepared")" ] && return
    info "the staged files or their inputs have changed: writing them again"
    return 1
}
