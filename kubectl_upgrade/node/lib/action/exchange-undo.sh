#!/bin/sh
# Restore the old files of an interrupted exchange. An exchange (exchange.sh) replaces a set of files as a whole, and is open
# until it is committed or undone. While it is open, the kubelet's unit runs a copy of this file before each start, so this also
# works after a power cut.
# The exchange's directory has:
#   files   one line per file: `replaced PATH`, `added PATH`, or `stays PATH` for one that only an action restores
#   open    BOOT PID START of the action that owns the exchange
#   held    exists if firewall rules may be holding connections back (hold-rules.sh)
# Run as a script with the argument `settle`, it undoes and removes the exchange of a dead action, so that the node can be
# released.
# The copy must be named put-back.sh, so that every version can clean up after a run of another.

restore_drop_in=/etc/systemd/system/kubelet.service.d/99-upgrade-cp.conf
hold_name=upgrade-cp-hold

# process_start PID: print when the process started, in ticks since the boot, or nothing if it does not exist. PIDs are reused,
# but a PID and its start time together identify one process.
process_start() {
    local line
    read -r line 2>/dev/null <"/proc/$1/stat" || return 0
    # shellcheck disable=SC2086 # the fields after the name
    set -- ${line##*) }
    echo "${20-}"
}

# await_exit PID START SECONDS: wait for the process to exit; return 1 after SECONDS.
await_exit() {
    local left
    left=$(($3 * 10))
    while [ "$(process_start "$1")" = "$2" ]; do
        [ "$left" -gt 0 ] || return 1
        left=$((left - 1))
        sleep 0.1
    done
}

# owner_is_running DIRECTORY: is the action that DIRECTORY/open names still running?
owner_is_running() {
    local boot pid begun
    read -r boot pid begun <"$1/open" && [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] &&
        [ -n "$begun" ] && [ "$(process_start "$pid")" = "$begun" ]
}

# saved_path PATH: print where the old file is saved.
saved_path() {
    echo "${1%/*}/.upgrade-cp-old-${1##*/}"
}

# staged_path PATH: print where the new file is staged.
staged_path() {
    echo "${1%/*}/.upgrade-cp-new-${1##*/}"
}

# undo_exchange DIRECTORY [stays]: restore the replaced files, and delete the added ones. With the argument `stays`, also restore
# the files that are listed as `stays`. Idempotent, and needs no free space.
undo_exchange() {
    local how path old
    while read -r how path; do
        case $how in
            # If a file was not replaced yet, both names are hard links to it, which mv refuses.
            replaced | "${2-}")
                old=$(saved_path "$path")
                if [ "$old" -ef "$path" ]; then rm "$old"; elif [ -e "$old" ]; then mv -T "$old" "$path"; fi
                ;;
            added) rm -f "$path" ;;
        esac || return
    done <"$1/files"
    sync_directories "$1"
}

# sync_directories DIRECTORY: flush the parent directory of each path in DIRECTORY/files. A sync of the whole file system would
# stall etcd.
sync_directories() {
    local path
    cut -d ' ' -f 2- "$1/files" | sed 's,/[^/]*$,,' | sort -u | while IFS= read -r path; do sync -d "$path" || exit; done
}

# Remove the firewall rules of hold-rules.sh.
remove_hold_rules() {
    nft delete table inet "$hold_name" 2>/dev/null </dev/null
    remove_iptables_hold
}

# remove_iptables_hold [EXPIRY]: remove the iptables rules of hold-rules.sh, except those that expire at that time.
remove_iptables_hold() {
    local iptables
    for iptables in iptables ip6tables; do
        _remove_from_chain "$iptables" mangle INPUT "${1:-never}"
        _remove_from_chain "$iptables" filter OUTPUT "${1:-never}"
    done
    return 0
}

# _remove_from_chain IPTABLES TABLE CHAIN EXPIRY: list the chain's rules as `-A …`, and run ours again as `-D …` to delete them.
_remove_from_chain() {
    "$1" -w 2 -t "$2" -S "$3" 2>/dev/null | grep -E -e "--comment \"?$hold_name\"? -j " |
        grep -Fv -e "--datestop $4" | sed 's/^-A/-D/; s/ *$//' | xargs -r -L 1 "$1" -w 2 -t "$2"
}

# remove_exchange DIRECTORY: remove the staged and saved files, the kubelet's drop-in, and any rule that holds connections.
remove_exchange() {
    local path
    if [ -e "$1/held" ]; then
        remove_hold_rules
    fi
    if [ -e "$1/files" ]; then
        cut -d ' ' -f 2- "$1/files" |
            while IFS= read -r path; do rm -f "$(staged_path "$path")" "$(saved_path "$path")"; done
    fi
    if [ -e "$restore_drop_in" ]; then
        rm -f "$restore_drop_in"
        rmdir --ignore-fail-on-non-empty "${restore_drop_in%/*}"
        systemctl daemon-reload
    fi
    rm -rf "$1"
}

case $0 in
    */exchange/put-back.sh)
        directory=${0%/*}
        if [ "${1-}" = settle ]; then
            # The kubelet's drop-in restores the old files.
            if [ -e "$directory/open" ]; then
                systemctl restart kubelet || exit 1
                if [ -e "$directory/open" ]; then
                    exit 1
                fi
            fi
            remove_exchange "$directory"
            exit 0
        fi
        if [ ! -e "$directory/open" ] || owner_is_running "$directory"; then exit 0; fi
        undo_exchange "$directory" && rm "$directory/open" && sync -d "$directory" &&
            echo "restored the files that an interrupted upgrade had replaced"
        ;;
esac
