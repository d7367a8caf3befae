# Repeat kubeadm if the Job of its health check was too slow. Older versions allow it only 15 s, which an image pull can exceed, or
# a kubelet that is reconnecting to a restarted API server. The check is part of the preflight, so nothing has changed by then.

include time-limits

_job_timeouts=0 _job_timed_out=''

# run_kubeadm COMMAND…: run it, and return its exit code. `should_repeat_kubeadm` then says whether to run it again.
run_kubeadm() {
    local output="$UPGRADE_CP_KEEP/kubeadm-output" code
    { code=$({ {
        "$@" </dev/null 2>&1 3>&- 4>&-
        echo "$?" >&3
    } | tee "$output" >&4; } 3>&1); } 4>&1
    _job_timed_out=''
    if [ "$code" != 0 ] && grep -qs '\[ERROR CreateJob\].*did not complete' "$output"; then _job_timed_out=yes; fi
    rm -f "$output"
    return "${code:-1}"
}

# kubeadm gets three attempts in all, and more on a slow node.
should_repeat_kubeadm() {
    [ -n "$_job_timed_out" ] && [ "$_job_timeouts" -lt "$((2 * SLOWNESS))" ] || return 1
    _job_timeouts=$((_job_timeouts + 1))
    info "the Job of kubeadm's health check did not complete in time; running kubeadm again"
}
