# Exchange files of this node as one: all are new, or all are as before, whoever dies in between. New and old files lie
# beside each other, so that each exchange is a rename, which needs no room.

include put-back

exchange=$UPGRADE_CP_KEEP/exchange

# prepare_exchange FOLDER: lay each file of FOLDER that differs from the node's beside that, and note it. FOLDER has
# folders like those of /. Fails, with nothing changed, when there is no room.
prepare_exchange() {
    forget_exchange "$exchange"
    if ! { mkdir "$exchange" && : >"$exchange/files" && cp "$lib/put-back.sh" "$exchange/"; } ||
        ! (cd "$1" && find . -type f -o -type l) | lay_beside "$1"; then
        forget_exchange "$exchange"
        fail "cannot write the new files" "make room on the disks of this node, then apply again; nothing was changed"
    fi
}

lay_beside() {
    local found path new
    while IFS= read -r found; do
        path=${found#.}
        ! cmp -s "$1$path" "$path" || continue
        # where a link leads to the file, that is replaced and the link stays
        [ -h "$1$path" ] || path=$(readlink -f "$path")
        new=$(coming "$path")
        echo "$([ -e "$path" ] && echo replaced || echo added) $path" >>"$exchange/files"
        cp -a "$1${found#.}" "$new" || return
    done
    # one call for all: each of thirty would wait for the disk
    exchanged | while IFS= read -r path; do coming "$path"; done | tr '\n' '\0' | xargs -r0 sync -d &&
        flush "$exchange/files" && sync_folders "$exchange"
}

# Keep the files that are replaced, as they are at this moment.
keep_former() {
    local path
    exchanged | while IFS= read -r path; do
        rm -f "$(former "$path")"
        [ ! -e "$path" ] || ln -P "$path" "$(former "$path")" || cp -a "$path" "$(former "$path")" || exit
    done && sync_folders "$exchange"
}

# From now on the kubelet puts all back before it starts, unless this action lives.
open_exchange() {
    local boot
    boot=$(cat /proc/sys/kernel/random/boot_id)
    { keep_former && mkdir -p "${guard%/*}" && cat >"$guard" <<GUARD && flush "$guard" "${guard%/*}" && systemctl daemon-reload; } ||
# of an upgrade that is at work; it removes this file
[Service]
ExecStartPre=+/bin/sh -c '[ ! -e $exchange/put-back.sh ] || exec /bin/sh $exchange/put-back.sh'
GUARD
        fail "cannot keep the former files, or write $guard" "make room on the disk of this node, then apply again; nothing was changed"
    echo "$boot $$ $(begin_of $$)" | keep exchange/open || exit 1
}

# Let the new files take their places.
exchange_files() {
    local path
    exchanged | while IFS= read -r path; do mv -T "$(coming "$path")" "$path" || exit; done && sync_folders "$exchange"
}

# The new files stay. Only now may the old ones go.
close_exchange() {
    rm -f "$exchange/open" && flush "$exchange"
    forget_exchange "$exchange"
}

exchanged() {
    cut -d ' ' -f 2- "$exchange/files"
}
