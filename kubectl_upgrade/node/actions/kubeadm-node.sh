#!/bin/sh
# Upgrade this node to the cluster's configuration: static pods on a control plane, the kubelet's configuration
# everywhere. The arguments are those of kubeadm-apply, without VERSION.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm kubeadm-flags name-runtime

argument PATCHES "$1" 'none|standard'
ignored_argument "$2"
with_patches=$1 ignored=$2
shift 2
read_optional_arguments "$@"

name_runtime "$(kubeadm version -o short </dev/null)"
upgrade "$with_patches" "$ignored" node
keep_runtime
say "kubeadm upgrade node succeeded"
