#!/bin/sh
# Restore this control plane's static pods as they were before an upgrade, in one restart: the manifests from BACKUP
# (1a2b3c4d-v1.37.3), whose API server is of VERSION (v1.36.3). The kubelet is not changed. With etcd=TAG, etcd gets that image
# instead of the backup's. If a component does not become ready, the current manifests are restored.
# With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart backup-files runtime-annotation require-space

check_argument VERSION "$2" "v$version_pattern"
backup=$1 version=$2 pin=
shift 2
for further; do
    case $further in
        hold-connections) hold=yes ;;
        *)
            check_argument PIN "$further" 'etcd=.+'
            pin=$further
            ;;
    esac
done

record_direction back
recover_exchange
extract_control_plane "$backup" "$pin"
replace_files "$extracted"
restore_runtime_annotation "$version"
