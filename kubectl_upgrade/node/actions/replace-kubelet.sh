#!/bin/sh
# Replace the kubelet of this worker, and its settings, by those of VERSION (v1.37.3) that prepare-kubelet has laid beside
# them, and restart it. Containers keep running. If the new kubelet does not stay up, the former one runs again, with its
# settings.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart kubelet-sources

argument VERSION "$1" "v$version_pattern"
[ ! -e "$exchange/open" ] || recover_exchange
reason=
if [ "$(cat "$exchange/prepared" 2>/dev/null)" != "$1" ]; then
    reason="an earlier attempt has put everything back"
elif sources_changed "$exchange/sources"; then
    reason="kubelet-config, kubeadm's patches or the kubelet's flags have changed"
fi
if [ -n "$reason" ]; then
    prepared=$(grep "^$1 " "$UPGRADE_CP_KEEP/prepare-kubelet" 2>/dev/null) ||
        fail "kubelet $1 was not prepared on this node" "put prepare-kubelet before this step, then apply again"
    say "$reason: preparing kubelet $1 anew"
    # shellcheck disable=SC2086 # a list of words
    /bin/sh "${0%/*}/prepare-kubelet.sh" $prepared || exit 1
fi
rm -f "$exchange/prepared"
replace_staged_files "$1"
