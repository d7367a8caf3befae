# Put the kubelet back that ran before, from the package that fetch-packages has kept.

include packages

# Install the former kubelet again and set `old` to its revision; return 1 when none was kept. The note `stepped-back`
# makes the next apply install the new kubelet again.
step_back() {
    local file
    old=$(cat "$UPGRADE_CP_KEEP/kubelet-before" 2>/dev/null)
    [ -n "$old" ] || return 1
    file=$(kept_file "$old")
    if [ ! -e "$file" ] || ! older "$old" "$(installed kubelet)"; then
        return 1
    fi
    say "going back to kubelet $old"
    record_holds
    echo kubelet | keep stepped-back || exit 1
    install_kept "$file"
    # now, and not at the end: whoever sees a kubelet fail may reboot the node
    put_holds_back
}

# An attempt that died in between has left the record of holds.
[ ! -e "$UPGRADE_CP_KEEP/holds" ] || put_holds_back
