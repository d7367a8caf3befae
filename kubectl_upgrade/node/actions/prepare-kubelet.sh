#!/bin/sh
# Stage the kubelet of VERSION (v1.37.3), and the configuration that its kubeadm writes, for replace-kubelet on this worker. Until
# then the current kubelet keeps its own files, even if it restarts. PATCHES is none or standard, FAMILY is the package family
# (apt), and IGNORED is none or the names of preflight errors.

. "${0%/*}/../lib/action.sh"
include api-outage kubeadm one-restart node-copy new-kubelet kubelet-flags kubelet-sources
include runtime-annotation component-processes kubeadm-flags
include exchange find-kubeadm kept-settings

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
check_argument FAMILY "$3" '[a-z]+'
check_ignored_errors "$4"
version=$1 with_patches=$2 family=$3 ignored=$4

# upgrade_node_copy ARGUMENT…: run kubeadm on a new copy, and set `sources` to its inputs.
upgrade_node_copy() {
    restore_runtime_annotation "$version"
    sources=$(kubelet_sources)
    find_patches "$with_patches"
    [ -z "$all_patches" ] || set -- "$@" --patches "$all_patches"
    [ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
    info "kubeadm $*, on a copy of this node's files"
    begin_node_copy
    run_kubeadm_in_node_copy "$@"
}

[ -z "$(local_components)" ] || fail "this node is a control plane" "use replace-control-plane to upgrade its kubelet"
echo "$*" | save_state prepare-kubelet || exit 1
recover_exchange
find_kubeadm "$version"
retry_after_api_outage upgrade_node_copy upgrade node ||
    fail "kubeadm exited with code $?" "$fix_error_above; nothing was changed"
require_kept_fields "$node_copy/var/lib/kubelet/config.yaml" "nothing was changed"
drop_flag_gates "$node_copy"
pause=
if is_older "$version" v1.35 && ! is_older "$(node_version)" v1.35; then
    # pull-images has recorded the image repository there
    pause=$("$kubeadm" config images list --config "$UPGRADE_CP_KEEP/images.yaml" 2>/dev/null </dev/null | grep '/pause:')
fi
# shellcheck disable=SC2016 # the inner shell expands these
run_in_node_copy /bin/sh \
    -c 'lib=$1 && . "$lib/action.sh" && include kubeadm-flags && restore_runtime_flag && restore_pause_image_flag "$2"' \
    sh "$lib" "$pause" || exit 1
add_kubelet "$version" "$family" "$node_copy"
# with the flags that kubeadm has left in its file; add_kubelet sets `kubelet`
# shellcheck disable=SC2016,SC2154 # the inner shell expands these
run_in_node_copy /bin/sh -c 'lib=$2 && . "$lib/action.sh" && include kubelet-flags && kubelet_accepts_flags "$1"' sh "$kubelet" "$lib" ||
    fail_for_kubelet_flags "$version" "$?"
finish_node_copy
prepare_exchange "$node_copy"
rm -rf "$node_copy"
echo "$sources" | save_state exchange/sources || exit 1
echo "$version" | save_state exchange/prepared || exit 1
info "kubelet $version and its settings are staged; $(node_version) keeps running"
