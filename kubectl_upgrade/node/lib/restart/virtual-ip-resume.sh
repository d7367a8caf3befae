#!/bin/sh
# Start kube-vip or keepalived again after virtual-ip-move.sh has suspended it. The action does that itself when it succeeds. If
# it fails, is killed or reboots the node, a systemd unit runs a copy of this file.
#   suspended   exists while something may be suspended; keepalived.service does not start meanwhile, even after a reboot
#   open        BOOT PID START of the action that is responsible
#   port        the endpoint's port, if something on this node listened there

suspension=/var/lib/upgrade-cp/virtual-ip
suspended=$suspension/suspended
resume_unit=upgrade-cp-virtual-ip.service
keepalived_drop_in=/etc/systemd/system/keepalived.service.d/99-upgrade-cp.conf
# the kubelet ignores files whose names start with a dot
hidden=/etc/kubernetes/manifests/.upgrade-cp-suspended-

# Can this node serve the endpoint? A local haproxy may listen on another port than the API server.
can_serve_endpoint() (
    local_apiserver_is_ready && { [ ! -e "$suspension/port" ] || is_listening "$(cat "$suspension/port")"; }
)

is_listening() {
    ss -Hltn "sport = :$1" 2>/dev/null </dev/null | grep -q .
}

# Can be repeated. The unit is removed last, so that it finishes the job if this is interrupted.
resume_managers() (
    for file in "$hidden"*; do
        [ -e "$file" ] || [ -h "$file" ] || continue
        original=${hidden%/*}/${file#"$hidden"}
        # a manifest that somebody has written meanwhile is newer
        if [ -e "$original" ]; then rm "$file"; else mv -T "$file" "$original"; fi || exit
    done
    rm -f "$suspended" && sync -d "${hidden%/*}" "$suspension" || exit
    if [ -e "$keepalived_drop_in" ]; then
        systemctl start keepalived </dev/null || exit
        rm "$keepalived_drop_in"
        rmdir --ignore-fail-on-non-empty "${keepalived_drop_in%/*}"
    fi
    rm -f "/etc/systemd/system/multi-user.target.wants/$resume_unit" "/etc/systemd/system/$resume_unit"
    rm -rf "$suspension"
    systemctl daemon-reload </dev/null
)

# The unit's job. Once no action is responsible, wait up to five minutes for the API server: nothing may stay stopped.
resume_when_abandoned() {
    local deadline now
    exec 7<"$suspension" || return 0
    deadline=
    while sleep 1; do
        flock 7
        [ -e "$suspension/open" ] || return 0
        # a reboot kills the action before the API server
        if owner_is_running "$suspension" || [ "$(systemctl is-system-running 2>&1 </dev/null)" = stopping ]; then
            deadline=
        else
            now=$(seconds_since_boot)
            if can_serve_endpoint || [ "$now" -ge "${deadline:=$((now + 300))}" ]; then
                resume_managers && echo "started kube-vip or keepalived again"
                return
            fi
        fi
        flock -u 7
    done
}

case $0 in
    */virtual-ip/virtual-ip-resume.sh)
        lib=${0%/*}
        . "$lib/include.sh"
        include exchange-undo local-apiserver
        resume_when_abandoned
        ;;
esac
