# Find out whether this node needs a reboot.

include kernels

# install-containerd creates this file. /run/reboot-required would make kured reboot the node.
containerd_replaced=/run/upgrade-cp-containerd-replaced

# Print the core packages that were updated since process 1 started. dpkg writes a package's list when it unpacks it.
changed_since_boot() {
    local minutes
    [ -d /var/lib/dpkg/info ] || return 0
    # The age of process 1: the uptime in seconds, minus its start time, which is field 22 of its stat in hundredths of a second.
    minutes=$(awk 'NR == FNR { up = $1; next } { print int((up - $22 / 100) / 60) }' /proc/uptime /proc/1/stat)
    find /var/lib/dpkg/info -cmin "-$minutes" \( -name 'linux-image-*.list' -o -name 'libc6*.list' -o -name 'libssl[0-9]*.list' \
        -o -name systemd.list -o -name 'dbus*.list' -o -name '*-firmware.list' -o -name 'firmware-*.list' -o -name '*-microcode.list' \) |
        sed 's#.*/##; s/\.list$//; s/:.*//' | sort -u
}

# Print one line for each reason to reboot.
reboot_reasons() {
    local newest changed
    newest=$(newest_kernel)
    [ "$newest" = "$(uname -r)" ] || echo "kernel $newest is installed, but $(uname -r) is running"
    changed=$(changed_since_boot | tr '\n' ' ')
    [ -z "$changed" ] || echo "changed since the last boot: ${changed% }"
    [ ! -e "$containerd_replaced" ] || echo "containers still use the shims of the previous containerd"
    [ ! -e /run/reboot-required ] || echo "/run/reboot-required exists"
    # the exit code cannot be used: dnf also fails without its plugin
    if command -v dnf >/dev/null && dnf --cacheonly needs-restarting --reboothint 2>/dev/null </dev/null |
        grep -q 'Reboot is required'; then
        echo "dnf needs-restarting reports that a reboot is needed"
    fi
    if command -v zypper >/dev/null; then
        zypper --non-interactive needs-rebooting >/dev/null 2>&1 </dev/null
        [ "$?" -ne 102 ] || echo "zypper needs-rebooting reports that a reboot is needed"
    fi
}
