#!/bin/sh
# Replace the kubelet with VERSION (1.35.4). First check that the new kubelet knows every flag that this node starts it
# with. The old one keeps running until the next restart. Also replace an older kubectl in the folder of the kubelet or of
# kubeadm; in a rollback, which the second argument `back` marks, replace a newer one.

lib=${0%/*}/../lib
. "$lib/action.sh"
include binary-place binary kubelet-flags

argument VERSION "$1" "$version_pattern"

find_place kubelet
if [ "$old" = "$1" ]; then
    say "$path is at $1 already"
else
    must_fetch kubelet "$1"
    prove_flags "$1"
    say "kubelet $1 knows every flag that this node gives it"
    put_in_place kubelet "$1" "$store/kubelet"
fi
if has_other_kubectl "$1" "${2-}"; then
    if fetch kubectl "$1"; then put_in_place kubectl "$1" "$store/kubectl"; else say "kubectl stays at $old: $said"; fi
fi
# restart-kubelet writes this file when it puts the old kubelet back
rm -f "$UPGRADE_CP_KEEP/stepped-back"
say "kubelet v$1 is on disk; the old one keeps running until the next restart"
