#!/bin/sh
# Upgrade CoreDNS and kube-proxy to what the kubeadm of VERSION (v1.37.3) brings, once every control plane is there.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm same-version

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
version=$1 patches=$2
further_arguments

etcd_stays() {
    true
}

apiserver_stays() {
    true
}

demand_kubeadm "$version"
upgrade "$patches" none node phase addon all
say "kubeadm $version has upgraded CoreDNS and kube-proxy"
