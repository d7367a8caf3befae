# Find the test pod on this worker. The client has created it through the API, and passes its UID.

include common

# shellcheck disable=SC2034 # actions use it
uid_pattern='[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'

# find_pod_process UID: set `pod_pid` to the process of the pod's container. It is identified by its cgroup, which no other pod can enter.
find_pod_process() {
    local cgroup pattern
    # the systemd cgroup driver replaces the dashes
    pattern=pod$(printf '%s' "$1" | sed 's/-/[-_]/g')
    # shellcheck disable=SC2013 # paths in /proc have no blanks
    for cgroup in $(grep -ls "$pattern" /proc/[0-9]*/cgroup); do
        pod_pid=${cgroup%/cgroup}
        pod_pid=${pod_pid#/proc/}
        # the sandbox and the runtime's monitor may be in the same cgroup
        if grep -qszx UPGRADE_CP_TRY_POD=yes "/proc/$pod_pid/environ"; then
            return 0
        fi
    done
    return 1
}

# kubelet_error UID SECONDS: print the last error that the kubelet has logged about the pod within that time.
# Returns 1 if there is none. sed keeps the value of `err`, without gRPC's prefix and the sandbox's ID, from a line such as:
#   "Error syncing pod, skipping" err="… rpc error: code = Unknown desc = REASON" pod="NAMESPACE/NAME" podUID="UID"
kubelet_error() {
    timeout "$((10 * SLOWNESS))" journalctl --unit=kubelet --since="@$(($(date +%s) - $2))" --output=cat --no-pager </dev/null 2>/dev/null |
        grep -F "$1" | grep -F 'Error syncing pod' | tail -n 1 |
        sed -E -e 's/.*err"?[=:]"//; s/"[ ,]"?pod"?[=:].*//; s/\\//g' \
            -e 's/.*rpc error: code = [A-Za-z]+ desc = //; s/ "[0-9a-f]{64}"//; s/([^"])"+$/\1/' |
        one_line | grep .
}
