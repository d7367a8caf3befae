# Continue a restart (one-restart.sh) whose action was interrupted. Nothing here stops a component, so systemd can do it by itself.

include common component-health exchange mounted-volumes other-containers

start_kubelet() {
    true >"$exchange/started" # its timestamp tells the new containers' logs from the old ones
    systemctl reset-failed kubelet 2>/dev/null
    start_stopped_kubelet
}

# Start a kubelet that was left stopped, which restores the old files, or continue one that was left paused.
resume_kubelet() {
    if [ "$(kubelet_property ActiveState)" != active ]; then
        rm -f "$exchange/paused-until"
        start_kubelet
    fi
    finish_kubelet_pause
}

# can_keep_files SECONDS: are the files all new or all old, and do the components become ready? If not, sets `why`.
can_keep_files() {
    why="only some of the new files are in place"
    { [ ! -e "$exchange/open" ] || all_exchanged || none_exchanged; } && await_components "$1"
}

# Resume the kubelet, wait until the components are ready, and close the exchange. systemd runs this if the action has died, because
# while the exchange is open, any restart of the kubelet would revert a healthy node.
finish_interrupted_restart() {
    local why
    resume_kubelet
    while [ -e "$exchange/open" ] && ! can_keep_files 30; do sleep 10; done
    # If it is no longer open, the kubelet has restored the old files, and another action may have staged new ones.
    if [ -e "$exchange/open" ]; then close_exchange; fi
}
