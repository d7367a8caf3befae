#!/bin/sh
# Run the preflight checks of the kubeadm of VERSION (v1.37.3). IGNORED is none, or the names of preflight
# errors. Nothing on the node changes.

. "${0%/*}/../lib/action.sh"
include api-outage kubeadm kubeadm-health-check require-version

run_preflight() {
    local code
    until run_kubeadm env -u KUBECONFIG kubeadm "$@"; do
        code=$?
        should_repeat_kubeadm || return "$code"
    done
}

check_argument VERSION "$1" "v$version_pattern"
check_ignored_errors "$2"
require_kubeadm "$1"
require_admin_conf
ignored=$2
set -- upgrade apply phase preflight "$1" --yes
[ "$ignored" = none ] || set -- "$@" "--ignore-preflight-errors=$ignored"
info "kubeadm $*"
retry_after_api_outage run_preflight "$@" || fail "kubeadm exited with code $?" "$fix_error_above; nothing was changed"
