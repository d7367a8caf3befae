# Messages between the client and a running action.

# receive_message FILE: wait for the client's message (`ask` in helper.sh). Arguments and output are logged, so they cannot carry keys.
receive_message() {
    make_empty_directory "$UPGRADE_CP_KEEP/pipes"
    mkfifo "$UPGRADE_CP_KEEP/pipes/out" "$UPGRADE_CP_KEEP/pipes/in" || fail_to_write "$UPGRADE_CP_KEEP/pipes"
    with_timeout 120 head -c 65536 "$UPGRADE_CP_KEEP/pipes/in" >"$1"
    rm "$UPGRADE_CP_KEEP/pipes/in"
    [ -s "$1" ] || fail "the client has sent nothing for 120 s" "apply again"
}

# Send stdin as the reply.
send_reply() {
    with_timeout 20 dd of="$UPGRADE_CP_KEEP/pipes/out" bs=64k conv=nocreat status=none
}
