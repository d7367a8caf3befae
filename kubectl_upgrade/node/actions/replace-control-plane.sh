#!/bin/sh
# Replace this node's control plane components and kubelet by those of VERSION (v1.37.3) in one restart, with the files that the
# kubeadm of VERSION writes. PATCHES is none or standard, FAMILY is the kubelet's package family (apt). If a component does not
# become ready, the node is reverted. With emulated=1.36 the new components emulate that minor, and the kubelet is not replaced.
# With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart node-copy new-kubelet find-kubeadm

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
check_argument FAMILY "$3" '[a-z]+'
version=$1 with_patches=$2 family=$3
emulated=
shift 3
for option; do
    case $option in
        hold-connections) hold=yes ;;
        *) check_argument EMULATED "$option" 'emulated=1\.[0-9]{1,4}' && emulated=${option#*=} ;;
    esac
done

# Start only manifests that have passed the trial: kubeadm-config may have changed since.
try_again_if_changed() {
    local tried
    tried=$UPGRADE_CP_KEEP/tried-$version${emulated:+-as-$emulated}
    if [ ! -e "$tried" ] || grep -Fxq "$(hash_of_manifests "$node_copy$manifests")" "$tried"; then
        return 0
    fi
    info "the manifests have changed since the trial: repeating it"
    /bin/sh "${0%/*}/try-control-plane.sh" "$version" ${emulated:+"emulated=$emulated"} || exit
}

recover_exchange
find_kubeadm "$version"
if [ -n "$emulated" ]; then
    write_control_plane_files "$version" "$with_patches"
else
    write_control_plane_files "$version" "$with_patches" kubelet
    add_kubelet "$version" "$family" "$node_copy"
fi
try_again_if_changed
if [ -n "$emulated" ]; then replace_files "$node_copy"; else replace_files "$node_copy" "$version"; fi
# Install the package of the kubelet that is already running.
[ -n "$emulated" ] || /bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}"
