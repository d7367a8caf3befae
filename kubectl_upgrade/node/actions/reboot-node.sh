#!/bin/sh
# Reboot this node: WHEN is `always`, or `needed` to do so only if there is a reason. The reboot ends this action. It is
# started again afterwards, and prints `kernel OLD NEW` and `seconds N`, for how long no kubelet ran.

lib=${0%/*}/../lib
. "$lib/action.sh"
include before-stop kernels reboot-needed

# Print the seconds since the kubelet started, or since now when it does not run yet.
kubelet_seconds() {
    local started
    started=$(systemctl show kubelet --property=ExecMainStartTimestampMonotonic --value </dev/null)
    awk -v started="${started:-0}" '{ print (started > 0 ? int($1 - started / 1e6) : 0) }' /proc/uptime
}

argument WHEN "${1-}" 'needed|always'
boot=$(cat /proc/sys/kernel/random/boot_id)
if read -r boot_before kernel_before since services 2>/dev/null <"$UPGRADE_CP_KEEP/boot-before" && [ "$boot_before" != "$boot" ]; then
    say "kernel $kernel_before $(uname -r)"
    say "seconds $(($(date +%s) - since - $(kubelet_seconds)))"
    newest=$(newest_kernel)
    [ "$newest" = "$(uname -r)" ] || say "Kernel $newest is installed, and was not booted: see the boot loader's default"
    await_etcd_services "${services:-0}"
    exit 0
fi
reasons=$(reboot_reasons)
if [ "$1" = needed ] && [ -z "$reasons" ]; then
    say "no reboot is needed"
    exit 0
fi
# Services are checked again, because moving a virtual IP takes seconds.
{ service_quorum_holds && before_etcd_stops && service_quorum_holds; } || refuse_for_quorum "reboot this node"
say "rebooting${reasons:+: $(printf '%s' "$reasons" | tr '\n' ';')}"
echo "$boot $(uname -r) $(date +%s) $(etcd_services | wc -l)" | keep boot-before || exit 1
said=$(systemctl reboot </dev/null 2>&1) ||
    fail "systemctl reboot: $said" "check why systemd refuses (systemctl list-jobs; systemd-inhibit), then apply again"
sleep 300
fail "systemd was asked for a reboot 5 minutes ago, and this node still runs" "check its console, reboot it, then apply again"
