#!/bin/sh
# Delete backups of this control plane for good. Each argument is the name of one: 1a2b3c4d-v1.37.3, or with `.partial` at its end
# what is left of one that was cut off.

lib=${0%/*}/../lib
. "$lib/action.sh"

backups=/var/backups/upgrade-cp

for name; do argument BACKUP "$name" "[0-9a-f]{8}-v$version_pattern(\\.partial)?"; done
for name; do
    if [ -L "$backups/$name" ] || [ ! -d "$backups/$name" ]; then
        say "not there any more: $backups/$name"
        continue
    fi
    # the sums go first: without them, nothing takes what a reboot leaves of it for a backup
    { rm -f "$backups/$name/SHA256SUMS" && flush "$backups/$name" && rm -rf "${backups:?}/$name"; } ||
        fail "cannot delete $backups/$name" "see whether its disk is read-only on this node, then run the command again"
    say "deleted: $backups/$name"
done
[ ! -d "$backups" ] || { flush "$backups" && rmdir --ignore-fail-on-non-empty "$backups"; }
