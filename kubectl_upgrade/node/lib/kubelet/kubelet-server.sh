# Switch the API server that this node's kubelet uses.
# The run's file `kubelet-server` has two lines: the original server, and its replacement.

include endpoint kubeconfig kubelet-health

conf=/etc/kubernetes/kubelet.conf
server_record=$UPGRADE_CP_KEEP/kubelet-server

# write_server URL: change the server in kubelet.conf, and nothing else.
write_server() {
    with_server "$conf" "$1" >/dev/null || fail "cannot change the server in $conf" "set it to $1 by hand, then apply again"
    replace_file "$conf" with_server - "$1"
}

# Restore the original server in kubelet.conf, unless kubeadm has already written the local address there.
restore_server() {
    local before ours now
    before=$(sed -n 1p "$server_record")
    ours=$(sed -n 2p "$server_record")
    now=$(server_of "$conf")
    if [ "$now" = "$ours" ] && [ -n "$before" ]; then
        write_server "$before"
        info "kubelet.conf points to $before again"
    else
        info "kubelet.conf now points to ${now:-another server}, so it is left unchanged"
    fi
}

remove_server_record() {
    rm -f "$server_record" && flush "$UPGRADE_CP_KEEP"
}

restart_kubelet() {
    systemctl restart kubelet && await_stable_kubelet 2
}
