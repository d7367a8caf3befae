#!/bin/sh
# Let the kubeadm of VERSION (v1.37.3) check whether the cluster can be upgraded. IGNORED is none, or the names of preflight
# errors. Nothing of the node changes.

lib=${0%/*}/../lib
. "$lib/action.sh"
include kubeadm same-version

argument VERSION "$1" "v$version_pattern"
ignored_argument "$2"
demand_kubeadm "$1"
[ -e /etc/kubernetes/admin.conf ] || fail "no /etc/kubernetes/admin.conf on this node" \
    "make it (kubeadm init phase kubeconfig admin) or plan with a first control-plane node that has it"
ignored=$2
set -- upgrade apply phase preflight "$1" --yes
[ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
say "kubeadm $*"
env -u KUBECONFIG kubeadm "$@" </dev/null ||
    fail "kubeadm ended with exit code $?" "read its words above and put the cause right, then apply again; nothing was changed"
