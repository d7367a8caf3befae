#!/bin/sh
# Restore the kubelet's configuration and flags as they were before an upgrade, from BACKUP (1a2b3c4d-v1.37.3). The running
# kubelet reads them when it is restarted. Later edits are kept.

. "${0%/*}/../lib/action.sh"
include backup-files kubelet-backup restored-kubelet

find_backup "$1"
extract_backup --wildcards 'var/lib/kubelet/*.yaml' 'var/lib/kubelet/*.env'
keep_kubelet_edits "$extracted"
back_up_kubelet_config || fail_to_write "$kubelet_config_backup"
for file in config.yaml instance-config.yaml kubeadm-flags.env; do
    path=/var/lib/kubelet/$file
    if [ ! -e "$extracted$path" ] || cmp -s "$extracted$path" "$path"; then continue; fi
    { cp --preserve=all "$extracted$path" "$path.upgrade-cp" && commit_file "$path.upgrade-cp" "$path"; } || fail_to_write "$path"
    info "restored $path"
done
rm -r "$extracted"
