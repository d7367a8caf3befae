#!/bin/sh
# Upgrade this node's etcd member to TAG (3.5.32-0), which kubeadm's ClusterConfiguration names, with the kubeadm of the
# cluster's current VERSION (v1.33.9). kubeadm makes its own backup, and restores it when etcd does not start. It also
# rewrites the other manifests if they differ from what it renders. `plan` has checked that they do not, so this
# action checks only their versions.

. "${0%/*}/../lib/action.sh"
include kubeadm require-version

check_argument VERSION "$1" "v$version_pattern"
check_argument TAG "$2" '3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}'
check_argument PATCHES "$3" 'none|standard'

# has_tag TAG: does etcd's manifest have this tag or a newer one? Sets `found`.
has_tag() {
    found=$(manifest_tag etcd)
    [ -n "$found" ] && ! is_older "$found" "$1"
}

require_kubeadm "$1"
require_control_plane "$1"
if has_tag "$2"; then restarted=none; else restarted=etcd; fi
kubeadm_upgrade "$restarted" "$3" none node phase control-plane --certificate-renewal=false
has_tag "$2" || fail "kubeadm has left etcd at ${found:-no image}" \
    "check that etcd.local.imageTag is still $2: kubectl -n kube-system get cm kubeadm-config -o yaml"
info "etcd is at $found"
