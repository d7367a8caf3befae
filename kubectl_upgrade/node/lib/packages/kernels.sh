# The kernels of this node.

include common rpm-versions

# Print the newest installed kernel of the running flavour, in the format of `uname -r`.
newest_kernel() {
    local flavour file
    flavour=$(uname -r | sed 's/.*[0-9][-.+]//')
    for file in /boot/vmlinuz-* /usr/lib/modules/*/vmlinuz; do
        [ ! -e "$file" ] || echo "$file"
    done | sed 's#/vmlinuz$##; s#.*/##; s/^vmlinuz-//' | {
        uname -r
        # a machine may have both amd64 and cloud-amd64
        sed -n "h; s/.*[0-9][-.+]//; /^$flavour\$/ { g; p; }"
    } | if command -v rpm >/dev/null; then rpm_newest; else sort -V | tail -n 1; fi
}

# Print the bytes that one more kernel needs in /boot, estimated from the running one.
kernel_bytes() {
    local kernel
    kernel=$(uname -r)
    stat -c %s "/boot/vmlinuz-$kernel" "/boot/initrd.img-$kernel" "/boot/initramfs-$kernel.img" "/boot/initrd-$kernel" 2>/dev/null | sum_lines
}
