#!/bin/sh
# Put back the files of an exchange that was cut off. The kubelet of this node runs a copy of this file before each of its
# starts, as long as an exchange is open: after a power cut, too, when nobody else is there. lib/exchange.sh has the rest.
#   files   `replaced PATH` or `added PATH`, a line each; `stays PATH` is put back by the action alone
#   open    BOOT PID START of the action that is at work
# With the argument `settle` it ends what an action has left that died: this node is given free.

guard=/etc/systemd/system/kubelet.service.d/99-upgrade-cp.conf

# Print when a process started, in ticks since the boot. Pids are reused; pid and start together are not.
begin_of() {
    sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20
}

# gone PID BEGIN SECONDS: has it exited by then?
gone() {
    local left
    left=$(($3 * 5))
    while [ "$(begin_of "$1")" = "$2" ]; do
        [ "$left" -gt 0 ] || return 1
        left=$((left - 1))
        sleep 0.2
    done
}

is_at_work() {
    local boot pid begun
    read -r boot pid begun <"$1/open" && [ "$boot" = "$(cat /proc/sys/kernel/random/boot_id)" ] &&
        [ -n "$begun" ] && [ "$(begin_of "$pid")" = "$begun" ]
}

# former PATH: print where the file lies that the exchange has replaced, beside its successor.
former() {
    echo "${1%/*}/.upgrade-cp-old-${1##*/}"
}

# coming PATH: print where the new file waits.
coming() {
    echo "${1%/*}/.upgrade-cp-new-${1##*/}"
}

# undo_exchange FOLDER [stays]: each file that is there still takes its old place, so that this can be repeated. With `stays`,
# those files are put back, too. It needs no room.
undo_exchange() {
    local how path
    while read -r how path; do
        case $how in
            # mv refuses a file that was not replaced yet: both names are links to it
            replaced | "${2-}")
                old=$(former "$path")
                if [ "$old" -ef "$path" ]; then rm "$old"; elif [ -e "$old" ]; then mv -T "$old" "$path"; fi
                ;;
            added) rm -f "$path" ;;
        esac || return
    done <"$1/files"
    sync_folders "$1"
}

# Only these: etcd would have to wait for a sync of everything.
sync_folders() {
    local path
    cut -d ' ' -f 2- "$1/files" | sed 's,/[^/]*$,,' | sort -u | while IFS= read -r path; do sync -d "$path" || exit; done
}

# forget_exchange FOLDER: remove all that is left of it beside the files, and the kubelet's order to put them back.
forget_exchange() {
    local path
    [ ! -e "$1/files" ] || cut -d ' ' -f 2- "$1/files" |
        while IFS= read -r path; do rm -f "$(coming "$path")" "$(former "$path")"; done
    if [ -e "$guard" ]; then
        rm -f "$guard"
        rmdir --ignore-fail-on-non-empty "${guard%/*}"
        systemctl daemon-reload
    fi
    rm -rf "$1"
}

case $0 in
    */exchange/put-back.sh)
        folder=${0%/*}
        if [ "${1-}" = settle ]; then
            # the kubelet puts everything back when it starts
            if [ -e "$folder/open" ]; then systemctl restart kubelet && [ ! -e "$folder/open" ] || exit 1; fi
            forget_exchange "$folder"
            exit 0
        fi
        if [ ! -e "$folder/open" ] || is_at_work "$folder"; then exit 0; fi
        undo_exchange "$folder" && rm "$folder/open" && sync -d "$folder" && echo "put back what an interrupted upgrade had replaced"
        ;;
esac
