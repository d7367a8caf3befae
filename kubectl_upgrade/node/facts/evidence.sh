# What an operator needs after a step has failed on this node. Only logs and states: no kubeconfig, no environment, no manifest.

include common container-runtime kubelet-config time-limits

section() {
    printf '## %s\n' "$1"
}

# try COMMAND…: run it with a time limit. If it is missing or fails, note that in its section, and continue.
try() {
    with_timeout 5 "$@" </dev/null 2>&1 || echo "($1 exited $?)"
}

for record in /var/lib/upgrade-cp/units/*/; do
    [ -e "$record/start" ] || continue
    unit=$(basename "$record")
    section "unit $unit"
    cat "$record/start"
    section "its output"
    # documents may hold secrets
    grep -asv '^Document: ' "$record/output" | tail -n 300
    section "journal of $unit"
    try journalctl --no-pager -n 30 -u "$unit"
done | tail -c 100000
section "containers of the control plane"
if command -v crictl >/dev/null; then
    run_crictl 5 ps --all 2>&1 | grep -E "^CONTAINER|etcd|kube-"
else
    echo "(crictl is not installed)"
fi
# finding the kubelet's podLogsDir needs a systemd that answers
pod_logs=
if timeout "$((5 * SLOWNESS))" systemctl show kubelet --property=Id </dev/null >/dev/null 2>&1; then
    pod_logs=$(kubelet_setting podLogsDir)
fi
for component in $all_components; do
    # After a restart or a revert, the cause of the failure is in the log before the newest one.
    find -H "${pod_logs:-/var/log/pods}" -path "*/kube-system_$component-*/$component/*.log" -printf '%T@ %p\n' 2>/dev/null |
        sort -n | tail -n 2 | while read -r _ log; do
            section "last lines of $component: $log"
            try tail -n 15 "$log"
        done
done
section "manifests"
try ls -l /etc/kubernetes/manifests
section "kubelet"
try systemctl show kubelet --property=ActiveState,SubState,NRestarts,ExecMainStartTimestamp,Result
try journalctl --no-pager -n 50 -u kubelet
section "packages"
try dpkg --audit
section "disks"
for directory in / /var/lib/etcd /etc/kubernetes /var/lib/kubelet; do
    [ ! -d "$directory" ] || try df -h "$directory"
done
section "memory"
try cat /proc/meminfo | head -n 3
exit 0
