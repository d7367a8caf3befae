#!/bin/sh
# Upgrade CoreDNS and kube-proxy with the kubeadm of VERSION (v1.37.3), after every control plane has been upgraded.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm same-version

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
version=$1 with_patches=$2
read_optional_arguments

etcd_unchanged() {
    true
}

apiserver_unchanged() {
    true
}

demand_kubeadm "$version"
phase=$(add_on_phase)
[ -z "$phase" ] || upgrade "$with_patches" none node phase addon "$phase"
say "kubeadm $version has upgraded the cluster's add-ons"
