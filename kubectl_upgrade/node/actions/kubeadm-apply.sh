#!/bin/sh
# Upgrade the cluster's configuration and this node's control plane to VERSION (v1.35.4). PATCHES is none or standard.
# IGNORED is none, or the names of preflight errors. Optional arguments are apiserver-grace=SECONDS, nudge-kubelet=yes,
# emulated=MINOR (1.36) and preflight=done.

. "${0%/*}/../lib/action.sh"
include kubeadm require-version

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
check_ignored_errors "$3"
version=$1 with_patches=$2 ignored=$3
shift 3
read_optional_arguments "$@"

require_kubeadm "$version"
require_admin_conf
kubeadm_upgrade "$(expected_restarts)" "$with_patches" "$ignored" apply "$version" --yes
info "kubeadm upgrade apply $version succeeded"
