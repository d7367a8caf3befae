# Exchange a set of files atomically: after any crash, either all are new or all are old. New and old files are staged beside their
# targets, as .upgrade-cp-new-NAME and .upgrade-cp-old-NAME, so that each step is a rename and needs no free space.
#
# Call prepare_exchange, open_exchange, exchange_files and close_exchange, in this order. The directory $exchange contains:
#   files         a line `replaced PATH`, `added PATH` or `stays PATH` (see keep_after_power_cut) for each file
#   open          the boot ID, PID and start time of the action; the old files can be restored while this exists
#   put-back.sh   a copy of exchange-undo.sh, which restores them

include exchange-undo

exchange=$UPGRADE_CP_KEEP/exchange

# prepare_exchange DIRECTORY: stage each file of DIRECTORY, which is laid out like /, that differs from the node's.
prepare_exchange() {
    remove_exchange "$exchange"
    if ! { mkdir "$exchange" && true >"$exchange/files" && cp "$lib/exchange-undo.sh" "$exchange/put-back.sh"; } ||
        ! (cd "$1" && find . -type f -o -type l) | _stage_files "$1"; then
        remove_exchange "$exchange"
        fail "cannot write the new files; nothing was changed" "free some disk space on this node, then apply again"
    fi
}

# _stage_files DIRECTORY: read paths such as ./etc/kubernetes/admin.conf, stage the files that differ, and list them in
# $exchange/files.
_stage_files() {
    local found path new
    while IFS= read -r found; do
        path=${found#.}
        if cmp -s "$1$path" "$path"; then
            continue
        fi
        # Replace the target of a symbolic link, and keep the link.
        if [ ! -h "$1$path" ]; then
            path=$(readlink -f "$path")
        fi
        new=$(staged_path "$path")
        if [ -e "$path" ]; then
            echo "replaced $path" >>"$exchange/files"
        else
            echo "added $path" >>"$exchange/files"
        fi || return
        cp -a "$1${found#.}" "$new" || return
    done
    # One call for all files: each call waits for the disk.
    exchanged_paths | while IFS= read -r path; do staged_path "$path"; done | tr '\n' '\0' | xargs -r0 sync -d &&
        flush "$exchange/files" "$exchange/put-back.sh" "${exchange%/*}" && sync_directories "$exchange"
}

# Save each file that will be replaced: as a hard link, or as a copy where that fails.
save_old_files() {
    local path
    exchanged_paths | while IFS= read -r path; do
        rm -f "$(saved_path "$path")"
        if [ -e "$path" ] && ! ln -P "$path" "$(saved_path "$path")"; then
            cp -a "$path" "$(saved_path "$path")" && flush "$(saved_path "$path")" || exit
        fi
    done && sync_directories "$exchange"
}

# Make systemd run put-back.sh before every start of the kubelet.
_install_restore_drop_in() {
    mkdir -p "${restore_drop_in%/*}" || return
    cat >"$restore_drop_in" <<GUARD || return
# Written by kubectl upgrade-cp, which removes it again.
[Service]
ExecStartPre=+/bin/sh -c '[ ! -e $exchange/put-back.sh ] || exec /bin/sh $exchange/put-back.sh'
GUARD
    flush "$restore_drop_in" "${restore_drop_in%/*}" && systemctl daemon-reload
}

# Save the old files and open the exchange. From now on, a kubelet that starts while this action is not running first restores them.
open_exchange() {
    local boot
    boot=$(cat /proc/sys/kernel/random/boot_id)
    { save_old_files && _install_restore_drop_in; } ||
        fail "cannot save the old files or write $restore_drop_in; nothing was changed" \
            "free some disk space on this node, then apply again"
    echo "$boot $$ $(process_start $$)" | save_state exchange/open || exit 1
}

# Move the staged files into place.
exchange_files() {
    local path
    exchanged_paths | while IFS= read -r path; do mv -T "$(staged_path "$path")" "$path" || exit; done && sync_directories "$exchange"
}

# Succeed if every staged file has been moved into place. In these loops, `exit` leaves only the pipeline's subshell.
all_exchanged() {
    local path
    exchanged_paths | while IFS= read -r path; do [ ! -e "$(staged_path "$path")" ] || exit; done
}

none_exchanged() {
    local path
    exchanged_paths | while IFS= read -r path; do [ -e "$(staged_path "$path")" ] || exit; done
}

# keep_after_power_cut PATH: change its line from `replaced PATH` to `stays PATH`, so that put-back.sh keeps the new file. Only an
# action can then restore the old one, for files where that decision needs more than put-back.sh knows.
keep_after_power_cut() {
    # The inner sed turns the line number that grep prints into the script for the outer one: 3s,^replaced,stays,
    sed -i "$(grep -Fxn "replaced $1" "$exchange/files" | sed 's/:.*/s,^replaced,stays,/')" "$exchange/files" &&
        flush "$exchange/files"
}

# Commit: the files that are in place stay, and the others are removed.
close_exchange() {
    rm -f "$exchange/open" && flush "$exchange"
    remove_exchange "$exchange"
}

# Print the paths of the exchange.
exchanged_paths() {
    cut -d ' ' -f 2- "$exchange/files"
}
