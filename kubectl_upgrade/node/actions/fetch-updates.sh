#!/bin/sh
# Download updates of the operating system for install-updates: TAKE is `security` or `all`. Nothing is installed. Print
# `update NAME OLD NEW` for each package, where OLD is `none` for a new one, and `held NAME OLD NEW` for what a hold keeps
# back. Refuse updates that remove a package, change Kubernetes or bring another minor of the container runtime.

lib=${0%/*}/../lib
. "$lib/action.sh"
include system-packages kernels

refuse_harmful() {
    local refused
    refused=$(printf '%s\n' "$found" | refusals)
    [ -z "$refused" ] || fail "updates that need a person: $(printf '%s' "$refused" | tr '\n' ';')" \
        "do them by hand on this node, or put these packages on hold, then apply again"
}

argument TAKE "$1" 'security|all'
recover
record=$UPGRADE_CP_KEEP/updates-$1
if [ -e "$record" ]; then
    say "these were fetched before:"
    cat "$record"
    exit 0
fi
# another rule's
rm -f "$UPGRADE_CP_KEEP"/updates-*
need_room "$UPGRADE_CP_KEEP" $((64 << 20)) "to fetch package lists"
refresh_lists "$1"
found=$(updates_found "$1") || fail "$family does not say what it would update" "$read_manager"
refuse_harmful
if printf '%s\n' "$found" | grep -q '^update '; then
    ! printf '%s\n' "$found" | grep -Eq '^update (linux-image-[^ ]*|kernel|kernel-core|kernel-default) ' ||
        need_room /boot "$(kernel_bytes)" "for a new kernel"
    download_updates
    refuse_harmful
fi
printf '%s\n' "$found" | sed '/^$/d' | keep "${record##*/}"
cat "$record"
say "$(grep -c '^update ' "$record") updates lie on this node now"
