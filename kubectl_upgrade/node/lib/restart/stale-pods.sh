# Restart static pods that mount a certificate or kubeconfig which an action has renewed. kube-vip, for example, reads admin.conf
# only at startup, and a single-file mount keeps showing the old file after a rename.

include exchange-undo other-containers time-limits component-processes

# This file has a line `PID START_TIME CONTAINER SHA256 FILE` for each mounted credential, as it was before the action.
mounted=$UPGRADE_CP_KEEP/mounted-credentials

# Print `PID CONTAINER FILE` for each kubeconfig, certificate or key that a container of a static pod has mounted as a single file.
# `files` has `DEVICE:INODE PATH` for each such file on the node, and `inodes` has `DEVICE:INODE` for each mount of the container.
# In a line of mountinfo, the fourth field is the source, the fifth is the mount point, and \040 stands for a space:
#   912 880 8:1 /etc/kubernetes/admin.conf//deleted /etc/kubernetes/admin.conf rw - ext4 /dev/sda1 rw
_mounted_credentials() {
    local files pid container inodes
    # shellcheck disable=SC2038 # xargs splits only at line ends
    files=$(find -H /etc/kubernetes/*.conf "$(certificates_directory)" -type f -exec readlink -f {} + 2>/dev/null |
        xargs -r -d '\n' stat -c '%d:%i %n')
    # shellcheck disable=SC2030 # `_` only takes the words that are not needed
    static_pod_processes | while read -r pid _ container; do
        inodes=$(sed "s,^\([^ ]* \)\{4\}\([^ ]*\) .*,/proc/$pid/root\2,; s/\\\\040/ /g" "/proc/$pid/mountinfo" |
            timeout "$((10 * SLOWNESS))" xargs -r -d '\n' stat -L -c %d:%i)
        # BEGIN selects the files whose inode is mounted. A file that was replaced earlier has another inode, and the source of its
        # mount ends with //deleted, so the next rule compares paths. One need only end with the other: the source is relative to
        # its file system, so it is shorter than the node's path on a separate file system, and longer with ostree or btrfs.
        FILES=$files INODES=$inodes awk -v pid="$pid" -v container="$container" '
            function ends_with(text, tail) { return substr(text, length(text) - length(tail) + 1) == tail }
            BEGIN {
                for (i = split(ENVIRON["INODES"], line, "\n"); i; i--) mounted[line[i]]
                for (i = split(ENVIRON["FILES"], line, "\n"); i; i--) {
                    at = index(line[i], " ")
                    file[i] = substr(line[i], at + 1)
                    if (substr(line[i], 1, at - 1) in mounted) credentials[file[i]]
                }
            }
            sub(/\/\/deleted$/, "", $4) { for (i in file) if (ends_with(file[i], $4) || ends_with($4, file[i])) credentials[file[i]] }
            END { for (path in credentials) print pid, container, path }
        ' "/proc/$pid/mountinfo"
    done 2>/dev/null
}

# Append the mounted credentials to $mounted, which keeps the lines of an interrupted attempt. Call it before any file changes.
record_mounted_credentials() {
    local pid container file
    [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ] || return 0
    _mounted_credentials | while read -r pid container file; do
        echo "$pid $(process_start "$pid") $container $(sha256sum "$file")"
    done >>"$mounted"
}

# Stop the containers that still run although their file has changed. The kubelet starts them again.
restart_stale_pods() (
    [ -e "$mounted" ] || exit 0
    while read -r pid begun container hash file; do
        if [ "$(process_start "$pid")" != "$begun" ] || [ "$(sha256sum <"$file")" = "$hash  -" ]; then continue; fi
        info "restarting the static pod's container $container, which mounts the renewed $file"
        terminate_process "$pid" "$begun" 30
    done <"$mounted"
    rm -f "$mounted"
)
