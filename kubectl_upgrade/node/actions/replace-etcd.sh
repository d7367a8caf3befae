#!/bin/sh
# Restart this node's etcd member with the image of TAG (3.6.11-0) and its present settings. The API server restarts with it. If
# the new member does not become ready, the old one is started again.
# With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart etcd-member

check_argument TAG "$1" '3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}'
if [ -n "${2-}" ]; then
    check_argument OPTION "$2" hold-connections
    hold=yes
fi
recover_exchange
current=$(manifest_tag etcd)
if is_older "$1" "$current"; then
    [ "$(etcd_minor "$1")" = "$(etcd_minor "$current")" ] ||
        fail "etcd on this node is already at $current" "make a new plan"
    # kubeadm has installed a later patch in an earlier hop
    info "etcd on this node is already at $current"
    exit 0
fi
node_copy=$UPGRADE_CP_KEEP/next
{ rm -rf "$node_copy" && mkdir -p "$node_copy$manifests" && cp --preserve=all "$manifests/etcd.yaml" "$node_copy$manifests/"; } ||
    fail "cannot write $node_copy; nothing was changed" "free some disk space on this node, then apply again"
[ "$1" = "$current" ] || set_manifest_tag etcd "$1" "$node_copy$manifests/etcd.yaml" ||
    fail "cannot set the image of the container etcd in a copy of $manifests/etcd.yaml; nothing was changed" \
        "check that this container has an image of its own and that the disk has free space, then apply again"
replace_files "$node_copy"
