#!/bin/sh
# Stage the kubelet of VERSION (v1.37.3), and the configuration that its kubeadm writes, for replace-kubelet on this worker. Until
# then the current kubelet keeps its own files, even if it restarts. PATCHES is none or standard, FAMILY is the package family
# (apt), and IGNORED is none or the names of preflight errors.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm one-restart next-files new-kubelet kubelet-flags kubelet-sources name-runtime

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
argument FAMILY "$3" '[a-z]+'
ignored_argument "$4"
version=$1 with_patches=$2 family=$3 ignored=$4

[ -z "$(local_components)" ] || fail "this node is a control plane" "use replace-control-plane to upgrade its kubelet"
echo "$*" | keep prepare-kubelet || exit 1
recover_exchange
find_kubeadm "$version"
name_runtime "$version"
set -- upgrade node
find_patches "$with_patches"
[ -z "$all_patches" ] || set -- "$@" --patches "$all_patches"
[ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
say "kubeadm $*, on a copy of this node's files"
sources=$(kubelet_sources)
begin_next
# kubeadm restarts nothing on a worker, so it can keep its PATH
in_copy env -u KUBECONFIG "$kubeadm" "$@" ||
    fail "kubeadm ended with exit code $?" "fix the error above, then apply again; nothing was changed"
pause=
if older "$version" v1.35 && ! older "$(node_version)" v1.35; then
    # pull-images has recorded the image repository there
    pause=$("$kubeadm" config images list --config "$UPGRADE_CP_KEEP/images.yaml" 2>/dev/null </dev/null | grep '/pause:')
fi
# shellcheck disable=SC2016 # the inner shell expands these
in_copy /bin/sh -c 'lib=$1 && . "$lib/action.sh" && include kubeadm-flags && keep_runtime && keep_pause_image "$2"' \
    sh "$lib" "$pause" || exit 1
add_kubelet "$version" "$family" "$next"
# with the flags that kubeadm has left in its file; add_kubelet sets `kubelet`
# shellcheck disable=SC2016,SC2154 # the inner shell expands these
in_copy /bin/sh -c 'lib=$2 && . "$lib/action.sh" && include kubelet-flags && flags_known "$1"' sh "$kubelet" "$lib" ||
    refuse_kubelet "$version"
end_next
prepare_exchange "$next"
rm -rf "$next"
echo "$sources" | keep exchange/sources || exit 1
echo "$version" | keep exchange/prepared || exit 1
say "kubelet $version and its settings are staged; $(node_version) keeps running"
