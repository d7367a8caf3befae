#!/bin/sh
# Replace kubeadm by VERSION (1.35.4), of the minor LINE (v1.35). The last argument may be `back`: an upgrade is taken
# back, and kubeadm may become older.

lib=${0%/*}/../lib
. "$lib/action.sh"
include binary-place binary

argument VERSION "$1" "$version_pattern"
argument LINE "$2" "v1\\.$number"

find_place kubeadm
if [ "$old" != "$1" ]; then
    must_fetch kubeadm "$1"
    put_in_place kubeadm "$1" "$store/kubeadm"
fi
said=$(kubeadm version -o short 2>&1)
[ "$said" = "v$1" ] || fail "kubeadm on this node says $said, not v$1" \
    "find out which kubeadm comes first on the PATH ($(command -v kubeadm)), then apply again"
say "kubeadm is v$1"
