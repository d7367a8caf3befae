# Restore containerd and start the kubelet, also if their replacement is interrupted. The directory $guard is an exchange
# (exchange.sh) with one more file:
#   armed   exists while the saved files are a complete set

include exchange exchange-undo suspension

guard=/var/lib/upgrade-cp/containerd

# Install a systemd unit that restores the saved files if this action is killed or the node loses power from now on.
start_guard() {
    begin_suspension containerd _resume_containerd early
}

# Make the files that are now in place the ones to restore.
set_restore_point() {
    save_old_files && true >"$guard/armed" && flush "$guard/files" "$guard" "${guard%/*}"
}

# Discard the restore point, so that the guard no longer changes any file.
keep_current_files() {
    rm -f "$guard/armed" && sync -d "$guard"
}

restart_containerd() {
    systemctl daemon-reload
    systemctl reset-failed containerd 2>/dev/null
    timeout "$((120 * SLOWNESS))" systemctl restart containerd
}

# Restore the saved files if there is a restore point, and start the kubelet. Can be repeated.
_restore_containerd() {
    if [ -e "$guard/armed" ]; then
        undo_exchange "$guard" || return
        restart_containerd
        keep_current_files
    fi
    systemctl start --no-block kubelet && remove_exchange "$guard"
}

restore_and_remove_guard() {
    _restore_containerd && end_suspension containerd
}

# _resume_containerd [early]: restore the saved files; the unit of start_guard calls this if the action has died. It passes
# `early` at boot, when containerd has yet to start, and so needs no restart.
_resume_containerd() {
    if [ -z "${1-}" ]; then
        _restore_containerd
    elif [ -e "$guard/armed" ]; then
        undo_exchange "$guard" && systemctl daemon-reload || return
        systemctl is-active --quiet containerd || keep_current_files
    fi
}
