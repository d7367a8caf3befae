#!/bin/sh
# Run the preflight checks of the kubeadm of VERSION (v1.37.3). IGNORED is none, or the names of preflight
# errors. Nothing on the node changes.

. "${0%/*}/../lib/action.sh"
include kubeadm

check_argument VERSION "$1" "v$version_pattern"
check_ignored_errors "$2"
require_kubeadm "$1"
require_admin_conf
ignored=$2
set -- upgrade apply phase preflight "$1" --yes
[ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
info "kubeadm $*"
while :; do
    run_kubeadm env -u KUBECONFIG kubeadm "$@" && break
    code=$?
    should_repeat_kubeadm || fail "kubeadm exited with code $code" "$fix_error_above; nothing was changed"
done
