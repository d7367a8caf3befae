# Repeat kubeadm if the Job of its health check was too slow. Older versions allow it only 15 s, which an image pull can exceed, or
# a kubelet or scheduler that is reconnecting to a restarted API server. The check is part of the preflight, so nothing has changed yet.

include time-limits

# How often kubeadm has been repeated, and its error line if the Job timed out in the last attempt.
_job_timeouts=0 _job_timed_out=''

# _print_and_save FILE: copy stdin to stdout and append it to FILE, and read to the end whatever fails. The tee of uutils 0.8.0 exits
# early, which kills kubeadm with SIGPIPE.
_print_and_save() {
    local line
    while IFS= read -r line || [ -n "$line" ]; do
        printf '%s\n' "$line"
        printf '%s\n' "$line" 2>/dev/null >>"$1"
    done
}

# run_kubeadm COMMAND…: run it, and return its exit code. `should_repeat_kubeadm` then says whether to run it again.
run_kubeadm() {
    local output="$UPGRADE_CP_KEEP/kubeadm-output" code
    rm -f "$output"
    # A pipeline hides the exit code of its first command, so descriptor 3 carries that to `code`. Descriptor 4 carries the output past
    # the command substitution to the real stdout.
    { code=$({ {
        "$@" </dev/null 2>&1 3>&- 4>&-
        echo "$?" >&3
    } | _print_and_save "$output" >&4; } 3>&1); } 4>&1
    _job_timed_out=''
    if [ "$code" != 0 ]; then _job_timed_out=$(grep -s '\[ERROR CreateJob\].*did not complete' "$output"); fi
    rm -f "$output"
    return "${code:-1}"
}

# Return 0, and count a repetition, if the last run_kubeadm failed because the Job timed out and repetitions are left. The attempts last
# at least two minutes in all, and longer on a slow node. After several outages of the API, a scheduler waits up to a minute before it
# lists pods again (client-go's reflector), and does so twice if the starting API server refuses it.
should_repeat_kubeadm() {
    local repeats=2
    case $_job_timed_out in *'in 15s'*) repeats=8 ;; esac
    [ -n "$_job_timed_out" ] && [ "$_job_timeouts" -lt "$((repeats * SLOWNESS))" ] || return 1
    _job_timeouts=$((_job_timeouts + 1))
    info "the Job of kubeadm's health check did not complete in time; running kubeadm again"
}
