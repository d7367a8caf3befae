#!/bin/sh
# Put back the static pods of this control plane as they were before an upgrade, in one restart: the manifests of BACKUP
# (1a2b3c4d-v1.37.3), whose API server is of VERSION (v1.36.3). The kubelet stays as it is. With etcd=TAG, etcd gets that image
# instead of the backup's. If a program does not come up, today's manifests take their places again. Earlier releases planned
# apiserver-grace=SECONDS and nudge-kubelet=yes, too: one restart needs neither.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart before-upgrade name-runtime

argument VERSION "$2" "v$version_pattern"
backup=$1 version=$2 pin=
shift 2
for further; do
    case $further in
        etcd=*) pin=$further ;;
        *) argument PIN "$further" 'apiserver-grace=([5-9]|[12][0-9])|nudge-kubelet=yes' ;;
    esac
done

finish_earlier_exchange
take_out_control_plane "$backup" "$pin"
replace_by "$before"
name_runtime "$version"
