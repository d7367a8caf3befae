#!/bin/sh
# Replace this node's control plane components and kubelet by those of VERSION (v1.37.3) in one restart, with the files that the
# kubeadm of VERSION writes. PATCHES is none or standard, FAMILY is the kubelet's package family (apt). If a component does not
# become ready, the node is reverted. With emulated=1.36 the new components emulate that minor, and the kubelet is not replaced.
# With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart exchange control-plane-files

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

if [ -z "$emulated" ] && is_staged "$version"; then
    rm "$exchange/prepared"
else
    recover_exchange
    stage_control_plane "$version" "$with_patches" "$family" "$emulated"
fi
if [ -n "$emulated" ]; then replace_staged_files; else replace_staged_files "$version"; fi
# Install the package of the kubelet that is already running.
[ -n "$emulated" ] || /bin/sh "${0%/*}/$family-install-kubelet.sh" "${version#v}"
