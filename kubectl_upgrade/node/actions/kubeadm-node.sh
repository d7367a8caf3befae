#!/bin/sh
# Upgrade the static pods and the kubelet's configuration of a control plane node with `kubeadm upgrade node`, after kubeadm-apply has
# run on the first one. The arguments are those of kubeadm-apply, without VERSION. Workers use prepare-kubelet instead.

. "${0%/*}/../lib/action.sh"
include kubeadm kubeadm-flags runtime-annotation

check_argument PATCHES "$1" 'none|standard'
check_ignored_errors "$2"
with_patches=$1 ignored=$2
shift 2
read_optional_arguments "$@"

restore_runtime_annotation "$(kubeadm version -o short </dev/null)"
kubeadm_upgrade "$(expected_restarts)" "$with_patches" "$ignored" node
restore_runtime_flag
info "kubeadm upgrade node succeeded"
