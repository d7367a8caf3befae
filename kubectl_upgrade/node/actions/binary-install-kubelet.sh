#!/bin/sh
# Replace the kubelet with VERSION (1.35.4), after checking that it accepts all of this node's flags. The old kubelet keeps
# running until the next restart. Also replace an older kubectl in the directory of the kubelet or of kubeadm, or a newer
# one if the second argument is `back`.

. "${0%/*}/../lib/action.sh"
include binary binary-paths kubelet-flags

check_argument VERSION "$1" "$version_pattern"

require_replaceable kubelet
if [ "$(installed_version kubelet)" = "$1" ]; then
    info "kubelet $1 is already installed"
else
    require_binary kubelet "$1"
    kubelet_accepts_flags "$downloads/kubelet" || fail_for_kubelet_flags "$1" "$?"
    install_binary kubelet "$1" "$downloads/kubelet"
fi
if fetch_kubectl "$1" "${2-}"; then
    install_binary kubectl "$1" "$downloads/kubectl"
fi
# restart-kubelet writes this file when it restores the old kubelet
rm -f "$UPGRADE_CP_KEEP/stepped-back"
info "kubelet v$1 is on disk; the old one keeps running until the next restart"
