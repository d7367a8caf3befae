# A file system that only the calling action sees. The action must have a mount namespace of its own.

# mount_private_disk MIB DIRECTORY: mount an empty file system there, or print the error and return 1. Its backing file is unlinked, so
# the kernel frees it when the namespace's last process exits, even after a kill. It has no journal and no write barriers: it need
# not survive a power loss, and must not slow down the disk that etcd writes to. Without `nodiscard`, mkfs would release the reserved space.
mount_private_disk() {
    local disk mounted
    disk=$UPGRADE_CP_KEEP/private-disk
    rm -f "$disk"
    mkdir -p "$2" && chmod 700 "$2" && (umask 077 && fallocate --length "$1MiB" "$disk") &&
        mkfs.ext4 -q -F -m 0 -E nodiscard -O ^has_journal "$disk" </dev/null && mount -o loop,noatime,nobarrier "$disk" "$2"
    mounted=$?
    rm -f "$disk"
    return "$mounted"
}
