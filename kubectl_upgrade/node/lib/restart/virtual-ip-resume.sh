# Start kube-vip or keepalived again after virtual-ip-move.sh has suspended it. The directory of its suspension has two more files:
#   suspended   exists while something may be suspended; keepalived.service does not start meanwhile, even after a reboot
#   port        the endpoint's port, if something on this node listened there

include local-apiserver suspension time-limits

suspension=$(suspension_directory virtual-ip)
suspended=$suspension/suspended
keepalived_drop_in=/etc/systemd/system/keepalived.service.d/99-upgrade-cp.conf
# A suspended manifest is renamed to have this prefix. The kubelet ignores files whose names start with a dot.
hidden=/etc/kubernetes/manifests/.upgrade-cp-suspended-

# Can this node serve the endpoint? A local haproxy may listen on another port than the API server.
can_serve_endpoint() (
    local_apiserver_is_ready && { [ ! -e "$suspension/port" ] || is_listening "$(cat "$suspension/port")"; }
)

is_listening() {
    ss -Hltn "sport = :$1" 2>/dev/null </dev/null | grep -q .
}

# Restore the hidden manifests, and start keepalived.service if it was stopped. It is safe to call this again.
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
        systemctl daemon-reload </dev/null
    fi
)

# systemd runs this if the action has died. It waits at most five minutes for the API server, because nothing may stay stopped.
resume_managers_when_ready() {
    retry_for_exactly 300 1 can_serve_endpoint
    resume_managers
}
