#!/bin/sh
# Keep the containers' limit of open files through an upgrade of containerd. Containers inherit the LimitNOFILE of containerd.service.
# If the package of containerd VERSION would change it, write the current value to a drop-in. The value comes from systemd and not from
# /proc, because a Go program raises its own soft limit.

. "${0%/*}/../lib/action.sh"
include containerd-release containerd-service

# it sorts first, so that the administrator's drop-ins override it
drop_in=/etc/systemd/system/containerd.service.d/00-open-file-limit.conf

# limit_in FILE…
limit_in() {
    sed -n 's/^[[:space:]]*LimitNOFILE[[:space:]]*=//p' "$@" </dev/null
}

begin_containerd_action "${1-}"
unpack_release
new_unit=$(find "$new_files" -name containerd.service | head -n 1)
unit=$(containerd_property FragmentPath)
limit=$(containerd_property LimitNOFILESoft):$(containerd_property LimitNOFILE)
# shellcheck disable=SC2046 # a list of files
if [ -z "$new_unit" ] || [ "${unit#/etc/}" != "$unit" ] || [ "$(limit_in "$new_unit")" = "$(limit_in "$unit")" ] ||
    [ -n "$(limit_in $(containerd_property DropInPaths))" ]; then
    info "LimitNOFILE stays at $limit without a new drop-in"
    exit 0
fi
{
    mkdir -p "${drop_in%/*}" &&
        printf '%s\n' "# Written by kubectl upgrade-cp: the limit that containers had with containerd $daemon_version." \
            '[Service]' "LimitNOFILE=$limit" >"$drop_in.upgrade-cp" &&
        commit_file "$drop_in.upgrade-cp" "$drop_in" && flush /etc/systemd/system && systemctl daemon-reload
} || fail_to_write "$drop_in"
info "wrote LimitNOFILE=$limit to $drop_in"
