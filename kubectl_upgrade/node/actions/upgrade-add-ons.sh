#!/bin/sh
# Upgrade CoreDNS and kube-proxy with the kubeadm of VERSION (v1.37.3), after every control plane has been upgraded.

. "${0%/*}/../lib/action.sh"
include kept-settings kubeadm require-version

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'

require_kubeadm "$1"
phase=$(add_on_phase)
[ -z "$phase" ] || kubeadm_upgrade none "$2" none node phase addon "$phase"
info "kubeadm $1 has upgraded the cluster's add-ons"
