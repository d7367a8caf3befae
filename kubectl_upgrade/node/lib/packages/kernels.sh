# The kernels of this node.

include common rpm-versions

# Print the installed kernels, in the format of `uname -r`.
_installed_kernels() {
    local file
    for file in /boot/vmlinuz-* /usr/lib/modules/*/vmlinuz; do
        [ -e "$file" ] || continue
        file=${file%/vmlinuz}
        file=${file##*/}
        echo "${file#vmlinuz-}"
    done
}

# _flavour_of KERNEL: print what follows its version, such as `cloud-amd64` for 6.1.0-28-cloud-amd64.
_flavour_of() {
    echo "${1##*[0-9][-.+]}"
}

# Print the running kernel, and the installed ones of its flavour. A machine may have both amd64 and cloud-amd64.
_kernels_of_running_flavour() {
    local running kernel
    running=$(uname -r)
    echo "$running"
    _installed_kernels | while read -r kernel; do
        if [ "$(_flavour_of "$kernel")" = "$(_flavour_of "$running")" ]; then
            echo "$kernel"
        fi
    done
}

# Print the newest installed kernel of the running flavour, in the format of `uname -r`.
newest_kernel() {
    if command -v rpm >/dev/null; then
        _kernels_of_running_flavour | rpm_newest
    else
        _kernels_of_running_flavour | sort -V | tail -n 1
    fi
}

# Print the bytes that one more kernel needs in /boot, estimated from the running one.
kernel_bytes() {
    local kernel
    kernel=$(uname -r)
    stat -c %s "/boot/vmlinuz-$kernel" "/boot/initrd.img-$kernel" "/boot/initramfs-$kernel.img" "/boot/initrd-$kernel" 2>/dev/null |
        sum_lines
}
