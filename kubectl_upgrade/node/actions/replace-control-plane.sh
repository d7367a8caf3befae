#!/bin/sh
# Replace etcd, API server, controller manager, scheduler and kubelet of this node by those of VERSION (v1.37.3) in one restart,
# with the files that its kubeadm writes. PATCHES is none or standard, FAMILY says where the kubelet comes from (apt). If one of
# them does not come up, all is put back. With emulated=1.36 the new programs behave as that minor, and the kubelet stays.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart next-files new-kubelet

argument VERSION "$1" "v$version_pattern"
argument PATCHES "$2" 'none|standard'
argument FAMILY "$3" '[a-z]+'
version=$1 with_patches=$2 family=$3
emulated=
[ -z "${4-}" ] || { argument EMULATED "$4" 'emulated=1\.[0-9]{1,4}' && emulated=${4#*=}; }

# What was tried is what is started. Somebody may have changed kubeadm-config since.
try_again_if_changed() {
    local tried
    tried=$UPGRADE_CP_KEEP/tried-$version${emulated:+-as-$emulated}
    [ -e "$tried" ] && ! grep -Fxq "$(hash_of_manifests "$next$manifests")" "$tried" || return 0
    say "kubeadm would write other manifests than were tried: trying these"
    /bin/sh "${0%/*}/try-control-plane.sh" "$version" ${emulated:+"emulated=$emulated"} || exit 1
}

finish_earlier_exchange
find_kubeadm "$version"
if [ -n "$emulated" ]; then
    write_next "$version" "$with_patches"
else
    write_next "$version" "$with_patches" kubelet
    add_kubelet "$version" "$family" "$next"
fi
try_again_if_changed
if [ -n "$emulated" ]; then replace_by "$next"; else replace_by "$next" "$version"; fi
# the package manager learns of the kubelet that runs already
[ -n "$emulated" ] || /bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}"
