# The kernels of this node.

# Print the newest installed kernel of the flavour that runs, as `uname -r` would.
newest_kernel() {
    local flavour file
    flavour=$(uname -r | sed 's/.*[0-9][-.+]//')
    for file in /boot/vmlinuz-* /usr/lib/modules/*/vmlinuz; do
        [ ! -e "$file" ] || echo "$file"
    done | sed 's#/vmlinuz$##; s#.*/##; s/^vmlinuz-//' | {
        uname -r
        # the same machine may have amd64 and cloud-amd64
        sed -n "h; s/.*[0-9][-.+]//; /^$flavour\$/ { g; p; }"
    } | sort -V | tail -n 1
}

# Print the bytes that one more kernel takes in /boot, by the size of the running one.
kernel_bytes() {
    local kernel
    kernel=$(uname -r)
    stat -c %s "/boot/vmlinuz-$kernel" "/boot/initrd.img-$kernel" "/boot/initramfs-$kernel.img" "/boot/initrd-$kernel" 2>/dev/null |
        awk '{ sum += $1 } END { printf "%.0f", sum }'
}
