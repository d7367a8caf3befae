#!/bin/sh
# End an interrupted replacement of this node's components, for `abort`. They stay if they are ready. Otherwise, `keep` waits for that
# and then fails, while `revert` restarts the kubelet and the components with their old files.

. "${0%/*}/../lib/action.sh"
include one-restart virtual-ip-move

check_argument HOW "${1-}" 'keep|revert'
retry_with="run abort again"
if [ "$1" = keep ]; then
    keep_interrupted_attempt || fail "$why" "$retry_with"
else
    keep_interrupted_attempt 5 || revert_interrupted_attempt
fi
resume_virtual_ip
