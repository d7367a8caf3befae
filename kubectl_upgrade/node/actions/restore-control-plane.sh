#!/bin/sh
# Restore this control plane as it was before an upgrade, in one restart: the manifests and the kubelet's settings from BACKUP
# (1a2b3c4d-v1.37.3), and the kubelet of VERSION (v1.36.3) from the package family FAMILY (apt). With etcd=TAG, etcd gets that image
# instead of the backup's. If a component does not become ready, the current files are restored.
# Later edits of the kubelet's settings are kept. With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart new-kubelet backup-files runtime-annotation restored-kubelet require-space

check_argument VERSION "$2" "v$version_pattern"
check_argument FAMILY "$3" '[a-z]+'
backup=$1 version=$2 family=$3 pin=
shift 3
for option; do
    case $option in hold-connections) hold=yes ;; *) pin=$option ;; esac
done

record_direction back
recover_exchange
extract_control_plane "$backup" "$pin" 'var/lib/kubelet/*.yaml' 'var/lib/kubelet/*.env'
keep_kubelet_edits "$extracted"
add_kubelet "$version" "$family" "$extracted"
replace_files "$extracted" "$version"
restore_runtime_annotation "$version"
# Bring the package manager's records in line with the kubelet that is already running.
/bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}" back
