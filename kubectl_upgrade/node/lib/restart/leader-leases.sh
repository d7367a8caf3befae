# Release the leader election Leases of the controller manager and the scheduler that this node has stopped. Their successors would
# otherwise wait until the Lease has expired, and no evicted pod starts meanwhile. A failure here only costs that time.

include kubeconfig local-apiserver component-processes yaml

_leases=/apis/coordination.k8s.io/v1/namespaces/kube-system/leases
# `COMPONENT=HOLDER` of each Lease that this node held before the restart
_leaders=
# when those processes had exited, in seconds since 1970
_leaders_exited_at=

# _call_lease COMPONENT CURL_ARGUMENT…: send a request for the component's Lease, and set `code` and `answer` as call_api does. It
# uses the component's own kubeconfig, which allows get and update on that Lease.
_call_lease() {
    local component="$1" server
    shift
    server=$(local_apiserver 2>/dev/null) &&
        call_api "${component#kube-}.conf" --max-time "$((2 * SLOWNESS))" "$@" "$server$_leases/$component"
}

# _lease_field NAME: print a field of the spec of the Lease in `answer`.
_lease_field() {
    printf '%s\n' "$answer" | yaml_value - "spec/$1"
}

# note_leaders COMPONENT…: record in `_leaders` which of their Leases this node holds. Call it before they are stopped. A
# holderIdentity has the form HOSTNAME_UUID.
note_leaders() {
    local component holder host code answer
    host=$(uname -n)
    for component; do
        case $component in kube-controller-manager | kube-scheduler) _call_lease "$component" || continue ;; *) continue ;; esac
        holder=$(_lease_field holderIdentity | grep -Ex '[A-Za-z0-9._-]+')
        [ "${holder%_*}" != "$host" ] || _leaders="$_leaders $component=$holder"
    done
}

# Set `_leaders_exited_at` if all those leaders have exited. Call it before the kubelet starts their successors.
note_exit_of_leaders() {
    local leader
    for leader in $_leaders; do
        [ -z "$(pids_of "${leader%=*}")" ] || return 0
    done
    _leaders_exited_at=${_leaders_exited_at:-$(date +%s)}
}

# Clear the holder, as client-go does when a leader steps down. A Lease that was renewed after the exit belongs to a process on
# another machine with the same host name. The update has the resourceVersion that was read, so it fails if the Lease has changed.
release_leader_leases() {
    local leader component holder renewed_at code answer
    [ -n "$_leaders_exited_at" ] || return 0
    for leader in $_leaders; do
        component=${leader%=*} holder=${leader#*=}
        _call_lease "$component" && [ "$(_lease_field holderIdentity)" = "$holder" ] || continue
        renewed_at=$(date -d "$(_lease_field renewTime)" +%s) && [ "$renewed_at" -le "$_leaders_exited_at" ] || continue
        if _call_lease "$component" --request PUT --header 'Content-Type: application/json' \
            --data "$(printf '%s' "$answer" | sed "s/\"holderIdentity\":\"$holder\"/\"holderIdentity\":\"\"/")"; then
            info "released the Lease of the stopped $component"
        fi
    done
}
