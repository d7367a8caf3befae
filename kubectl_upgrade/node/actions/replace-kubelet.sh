#!/bin/sh
# Replace this worker's kubelet and its configuration with those of VERSION (v1.37.3) that prepare-kubelet has staged, and restart
# it. Containers keep running. If the new kubelet does not stay up, the previous one is restored with its configuration.

. "${0%/*}/../lib/action.sh"
include one-restart kubelet-sources exchange

check_argument VERSION "$1" "v$version_pattern"
target_version=$1
# $exchange is the directory that tracks the swap of old and new files. It is `open` if an earlier attempt was interrupted.
[ ! -e "$exchange/open" ] || recover_exchange

# If the staged files are gone or out of date, run prepare-kubelet again with the arguments that it has saved.
reason=
if [ "$(cat "$exchange/prepared" 2>/dev/null)" != "$target_version" ]; then
    reason="an earlier attempt was reverted"
elif sources_changed "$exchange/sources"; then
    reason="kubelet-config, kubeadm's patches, config.yaml or the kubelet's flags have changed"
fi
if [ -n "$reason" ]; then
    saved_arguments=$(grep "^$target_version " "$UPGRADE_CP_KEEP/prepare-kubelet" 2>/dev/null) ||
        fail "kubelet $target_version was not prepared on this node" "put prepare-kubelet before this step, then apply again"
    info "$reason: preparing kubelet $target_version again"
    # shellcheck disable=SC2086 # a list of words
    /bin/sh "${0%/*}/prepare-kubelet.sh" $saved_arguments || exit 1
fi
rm -f "$exchange/prepared"
replace_staged_files "$target_version"
