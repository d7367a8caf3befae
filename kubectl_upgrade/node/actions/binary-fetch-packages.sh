#!/bin/sh
# Download kubeadm, kubelet and kubectl VERSION (1.35.4), of the minor LINE (v1.35), from where this node gets them, and
# keep a copy of the installed kubelet to go back to. The programs in use stay as they are. The last argument may be
# `back`: an upgrade is taken back, and a program may become older.

lib=${0%/*}/../lib
. "$lib/action.sh"
include disk-room binary-place binary kubelet-flags

# So that the kubelet that runs now can run again.
keep_installed() {
    find_place kubelet
    [ "$(version_of kubelet "$store/kubelet-before")" != "$old" ] || return 0
    if ! { cp "$file" "$store/kubelet-before.new" && flush "$store/kubelet-before.new" &&
        mv "$store/kubelet-before.new" "$store/kubelet-before"; }; then
        rm -f "$store/kubelet-before.new"
        say "kubelet $old cannot be kept for going back"
    fi
}

argument VERSION "$1" "$version_pattern"
argument LINE "$2" "v1\\.$number"

find_place kubeadm
if [ "$old" = "$1" ]; then
    say "$path is at $1 already"
else
    must_fetch kubeadm "$1"
    need_room "${file%/*}" "$(stat -c %s "$store/kubeadm")" "to install kubeadm $1"
    # where pull-images looks for it
    ln -f "$store/kubeadm" "$UPGRADE_CP_KEEP/kubeadm" || fail "cannot write $UPGRADE_CP_KEEP/kubeadm" "$no_room"
fi
find_place kubelet
if [ "$old" = "$1" ]; then
    say "$path is at $1 already"
else
    must_fetch kubelet "$1"
    need_room "${file%/*}" "$(stat -c %s "$store/kubelet")" "to install kubelet $1"
    # what kubeadm itself cleans of flags is not judged before it has
    prove_flags "$1" /var/lib/kubelet/kubeadm-flags.env
    keep_installed
fi
if has_other_kubectl "$1" "${3-}"; then
    fetch kubectl "$1" || say "kubectl stays at $old: $said"
fi
say "all of $1 lies on this node now"
