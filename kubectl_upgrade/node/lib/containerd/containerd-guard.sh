#!/bin/sh
# Restore containerd after an interrupted replacement.
# While install-containerd works, a systemd unit runs a copy of this file. If the action is killed or the node loses power, the
# unit restores the saved files, and starts containerd and the kubelet. Its directory is an exchange (exchange-undo.sh) with one more file:
#   armed   exists while the saved files are a complete set

guard=/var/lib/upgrade-cp/containerd
guard_unit=upgrade-cp-containerd.service
guard_file=/etc/systemd/system/$guard_unit
guard_link=/etc/systemd/system/multi-user.target.wants/$guard_unit

start_guard() {
    systemctl stop "$guard_unit" >/dev/null 2>&1
    cp "$lib/containerd-guard.sh" "$guard/" && mkdir -p "${guard_link%/*}" &&
        echo "$(cat /proc/sys/kernel/random/boot_id) $$ $(process_start $$)" >"$guard/open" &&
        flush "$guard"/* "$guard" "${guard%/*}" || return
    cat >"$guard_file" <<UNIT || return
# Written by kubectl upgrade-cp. This unit removes itself.
[Unit]
Description=Restore containerd if its replacement is interrupted
Before=containerd.service kubelet.service
[Service]
ExecStartPre=/bin/sh $guard/containerd-guard.sh boot
ExecStart=/bin/sh $guard/containerd-guard.sh watch
Restart=on-failure
RestartSec=10
UNIT
    ln -sf "$guard_file" "$guard_link" && flush "$guard_file" "${guard_file%/*}" "${guard_link%/*}" &&
        systemctl daemon-reload && systemctl start "$guard_unit"
}

# Make the files that are now in place the ones to restore.
set_restore_point() {
    save_old_files && true >"$guard/armed" && flush "$guard/files" "$guard"
}

# Discard the restore point, so that the guard no longer changes any file.
keep_current_files() {
    rm -f "$guard/armed" && sync -d "$guard"
}

restart_containerd() {
    systemctl daemon-reload
    systemctl reset-failed containerd 2>/dev/null
    # the guard's unit does not measure the slowness
    timeout "$((120 * ${SLOWNESS:-1}))" systemctl restart containerd
}

# Restore the saved files if there is a restore point, start the kubelet, and remove the guard. Can be repeated.
restore_and_remove_guard() {
    if [ -e "$guard/armed" ]; then
        undo_exchange "$guard" || return
        restart_containerd
        keep_current_files
    fi
    systemctl start --no-block kubelet || return
    rm -f "$guard_link" "$guard_file"
    remove_exchange "$guard"
    systemctl daemon-reload
}

case $0 in
    */containerd/containerd-guard.sh)
        # shellcheck source=/dev/null # checked with the actions
        . "$guard/put-back.sh"
        if [ "$1" = watch ]; then
            while owner_is_running "$guard" 2>/dev/null; do sleep 1; done
            if [ -e "$guard/open" ]; then
                restore_and_remove_guard
            fi
        elif [ -e "$guard/armed" ] && ! owner_is_running "$guard"; then
            undo_exchange "$guard" && systemctl daemon-reload && echo "restored the files of containerd" || exit
            # at boot, containerd has yet to start
            systemctl is-active --quiet containerd || keep_current_files
        fi
        ;;
    *) include exchange exchange-undo ;;
esac
