#!/bin/sh
# Put back this control plane as it was before an upgrade, in one restart: the manifests and the kubelet's settings of BACKUP
# (1a2b3c4d-v1.37.3), and the kubelet of VERSION (v1.36.3), which FAMILY (apt) brings. With etcd=TAG, etcd gets that image instead of
# the backup's. If a program does not come up, today's files take their places again.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart new-kubelet before-upgrade name-runtime

argument VERSION "$2" "v$version_pattern"
argument FAMILY "$3" '[a-z]+'
version=$2 family=$3

finish_earlier_exchange
take_out_control_plane "$1" "${4-}" 'var/lib/kubelet/*.yaml' 'var/lib/kubelet/*.env'
add_kubelet "$version" "$family" "$before"
replace_by "$before" "$version"
name_runtime "$version"
# the package manager learns of the kubelet that runs already
/bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}" back
