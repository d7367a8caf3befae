#!/bin/sh
# Replace this node's etcd by the one of TAG (3.6.11-0), with the settings that it has. Nothing else is restarted. If it does not
# come up, the former one runs again.

lib=${0%/*}/../lib
. "$lib/action.sh"
include one-restart

argument TAG "$1" '3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}'
finish_earlier_exchange
now=$(tag_of etcd)
! older "$1" "$now" || fail "etcd on this node is at $now already" "plan again"
next=$UPGRADE_CP_KEEP/next$manifests
{ rm -rf "$UPGRADE_CP_KEEP/next" && mkdir -p "$next" && cp -a "$manifests/etcd.yaml" "$next/" &&
    sed -i "s#^\( *image: *[\"']\{0,1\}[^\"']*:\)$now#\1$1#" "$next/etcd.yaml"; } ||
    fail "cannot write $next" "make room on the disk of this node, then apply again; nothing was changed"
replace_by "$UPGRADE_CP_KEEP/next"
