#!/bin/sh
# Stage the files with which replace-control-plane starts VERSION (v1.37.3), so that it need not write them while the node is drained.
# Nothing uses them until then. PATCHES is none or standard, and FAMILY is the kubelet's package family (apt).

. "${0%/*}/../lib/action.sh"
include control-plane-files exchange component-processes confirm-configuration

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
check_argument FAMILY "$3" '[a-z]+'

[ -n "$(local_components)" ] || fail "this node is not a control plane" "use prepare-kubelet to prepare a worker"
if [ -e "$exchange/open" ] || ! sources=$(control_plane_sources); then
    info "nothing was staged: replace-control-plane writes the files itself"
    exit 0
fi
# The restart confirms this again, but by then the node is drained.
# shellcheck disable=SC2046 # a list of words
confirm_tried_configuration $(local_components)
stage_control_plane "$1" "$2" "$3"
{ echo "$1" "$sources" && staged_files_state; } | save_state exchange/prepared || exit 1
info "the files of $1 are staged"
