#!/bin/sh
# Replace this node's control plane components and kubelet by those of VERSION (v1.37.3) in one restart, with the files that the
# kubeadm of VERSION writes. PATCHES is none or standard, FAMILY is the kubelet's package family (apt). If a component does not
# become ready, the node is reverted. With emulated=1.36 the new components emulate that minor, and the kubelet is not replaced.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart next-files new-kubelet

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
argument FAMILY "$3" '[a-z]+'
version=$1 with_patches=$2 family=$3
emulated=
[ -z "${4-}" ] || { argument EMULATED "$4" 'emulated=1\.[0-9]{1,4}' && emulated=${4#*=}; }

# Start only manifests that have passed the trial: kubeadm-config may have changed since.
try_again_if_changed() {
    local tried
    tried=$UPGRADE_CP_KEEP/tried-$version${emulated:+-as-$emulated}
    [ -e "$tried" ] && ! grep -Fxq "$(hash_of_manifests "$next$manifests")" "$tried" || return 0
    say "the manifests have changed since the trial: repeating it"
    /bin/sh "${0%/*}/try-control-plane.sh" "$version" ${emulated:+"emulated=$emulated"} || exit 1
}

recover_exchange
find_kubeadm "$version"
if [ -n "$emulated" ]; then
    write_next "$version" "$with_patches"
else
    write_next "$version" "$with_patches" kubelet
    add_kubelet "$version" "$family" "$next"
fi
try_again_if_changed
if [ -n "$emulated" ]; then replace_files "$next"; else replace_files "$next" "$version"; fi
# Install the package of the kubelet that is already running.
[ -n "$emulated" ] || /bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}"
