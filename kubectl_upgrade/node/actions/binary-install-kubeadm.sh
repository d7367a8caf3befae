#!/bin/sh
# Replace kubeadm with VERSION (1.35.4) of the minor LINE (v1.35). The last argument is `back` in a rollback.

. "${0%/*}/../lib/action.sh"
include binary binary-paths

check_argument VERSION "$1" "$version_pattern"
check_argument LINE "$2" "v1\\.$number"

require_replaceable kubeadm
if [ "$(installed_version kubeadm)" != "$1" ]; then
    require_binary kubeadm "$1"
    install_binary kubeadm "$1" "$downloads/kubeadm"
fi
reported=$(kubeadm version -o short 2>&1)
[ "$reported" = "v$1" ] || fail "kubeadm on this node reports $reported, not v$1" \
    "check which kubeadm comes first on the PATH ($(command -v kubeadm)), then apply again"
info "kubeadm is v$1"
