#!/bin/sh
# Lay the kubelet of VERSION (v1.37.3), and the settings that its kubeadm writes for it, beside those of this worker, where
# replace-kubelet finds them. Until then the present kubelet has its own, even if it restarts. PATCHES is none or standard,
# FAMILY says where the kubelet comes from (apt), IGNORED is none or the names of preflight errors.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm one-restart next-files new-kubelet kubelet-flags kubelet-sources name-runtime

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
argument FAMILY "$3" '[a-z]+'
ignored_argument "$4"
version=$1 with_patches=$2 family=$3 ignored=$4

[ -z "$(local_components)" ] || fail "this node is a control plane" "let replace-control-plane bring its kubelet"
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
# on a worker kubeadm restarts nothing, so that it may have its whole environment
in_copy env -u KUBECONFIG "$kubeadm" "$@" ||
    fail "kubeadm ended with exit code $?" "read its words above and put the cause right, then apply again; nothing was changed"
pause=
if older "$version" v1.35 && ! older "$(node_version)" v1.35; then
    # pull-images has written down whose images these are
    pause=$("$kubeadm" config images list --config "$UPGRADE_CP_KEEP/images.yaml" 2>/dev/null </dev/null | grep '/pause:')
fi
# shellcheck disable=SC2016 # it is the shell inside that sees its variables
in_copy /bin/sh -c 'lib=$1 && . "$lib/action.sh" && include kubeadm-flags && keep_runtime && keep_pause_image "$2"' \
    sh "$lib" "$pause" || exit 1
add_kubelet "$version" "$family" "$next"
# with the flags that kubeadm has left in its file; add_kubelet sets `kubelet`
# shellcheck disable=SC2016,SC2154 # it is the shell inside that sees its variables
in_copy /bin/sh -c 'lib=$2 && . "$lib/action.sh" && include kubelet-flags && flags_known "$1"' sh "$kubelet" "$lib" ||
    refuse_kubelet "$version"
end_next
prepare_exchange "$next"
rm -rf "$next"
echo "$sources" | keep exchange/sources || exit 1
echo "$version" | keep exchange/prepared || exit 1
say "kubelet $version and its settings lie on this node now; $(node_version) runs on"
