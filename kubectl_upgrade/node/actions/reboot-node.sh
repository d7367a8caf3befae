#!/bin/sh
# Reboot this node: WHEN is `always`, or `needed` to do so only if there is a reason. The reboot kills this action. It is
# started again afterwards, and prints `kernel OLD NEW` and `seconds N`, which is how long the kubelet was down.

. "${0%/*}/../lib/action.sh"
include before-stop etcd-quorum etcd-services kernels reboot-needed sandbox-image component-processes confirm-configuration

# Print the seconds since the kubelet started, or since now when it does not run yet.
kubelet_seconds() {
    local started
    started=$(kubelet_property ExecMainStartTimestampMonotonic)
    awk -v started="${started:-0}" '{ print (started > 0 ? int($1 - started / 1e6) : 0) }' /proc/uptime
}

check_argument WHEN "${1-}" 'needed|always'
# The file boot-before is written at the end of this script. If it has another boot ID, the reboot has already happened.
boot=$(cat /proc/sys/kernel/random/boot_id)
if read -r boot_before kernel_before since services 2>/dev/null <"$UPGRADE_CP_KEEP/boot-before" && [ "$boot_before" != "$boot" ]; then
    report_kernel "$kernel_before" "$(uname -r)"
    report_downtime "$(($(date +%s) - since - $(kubelet_seconds)))"
    newest=$(newest_kernel)
    [ "$newest" = "$(uname -r)" ] || warn "kernel $newest is installed but was not booted: check the boot loader's default entry"
    await_etcd_services "${services:-0}"
    exit 0
fi
reasons=$(reboot_reasons)
if [ "$1" = needed ] && [ -z "$reasons" ]; then
    info "no reboot is needed"
    exit 0
fi
require_sandbox_image configured_sandbox_image
# shellcheck disable=SC2046 # a list of words
confirm_configuration $(local_components)
# Services are checked again, because moving a virtual IP takes seconds.
{ service_quorum_holds && before_etcd_stops && service_quorum_holds; } || fail_for_quorum "reboot this node"
info "rebooting${reasons:+: $(printf '%s' "$reasons" | tr '\n' ';')}"
echo "$boot $(uname -r) $(date +%s) $(etcd_services | wc -l)" | save_state boot-before || exit 1
message=$(systemctl reboot </dev/null 2>&1) ||
    fail "systemctl reboot: $message" "check why systemd refuses (systemctl list-jobs; systemd-inhibit), then apply again"
sleep "$((300 * SLOWNESS))"
fail "this node has not rebooted within $((5 * SLOWNESS)) minutes of the request" "check its console, reboot it, then apply again"
