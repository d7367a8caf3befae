# A file system for what nobody else may see.

# private_disk MIB FOLDER: mount an empty file system there; return 1 after printing why that is impossible. Its file has no
# name, so that the kernel frees it when the last process of the namespace has ended, whatever ended it: a kill or a reboot
# leaves nothing. Nobody needs it after a power cut, so it makes no disk wait that etcd writes to.
private_disk() {
    local disk mounted
    disk=$UPGRADE_CP_KEEP/private-disk
    rm -f "$disk"
    mkdir -p "$2" && chmod 700 "$2" && (umask 077 && fallocate --length "$1MiB" "$disk") &&
        mkfs.ext4 -q -F -m 0 -O ^has_journal "$disk" </dev/null && mount -o loop,noatime,nobarrier "$disk" "$2"
    mounted=$?
    rm -f "$disk"
    return "$mounted"
}
