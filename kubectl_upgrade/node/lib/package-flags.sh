# Testing a packaged kubelet against this node's flags before it is installed.

include packages kubelet-flags

# prove_flags REVISION [FILE]: fail unless this kubelet knows every flag that the node starts it with, except those in FILE.
# The unpacked binary is reused until the next boot only: it is not flushed to disk, because etcd would have to wait for that.
prove_flags() {
    local binary
    binary=$UPGRADE_CP_KEEP/kubelet-$1-$(cat /proc/sys/kernel/random/boot_id)
    if [ ! -e "$binary" ]; then
        unpack kubelet "$1"
        { mv "$aside/usr/bin/kubelet" "$binary" && rm -rf "$aside"; } || exit 1
    fi
    if ! flags_known "$binary" "${2-}"; then
        rm -f "$binary" # it may be damaged
        refuse_kubelet "$1"
    fi
}
