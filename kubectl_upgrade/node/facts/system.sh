# Host state that an upgrade needs: binaries and their access to files, clock, free space, swap, failed units, the package
# manager's locks and broken packages, and leftovers of earlier runs. It starts few processes: a plan queries hundreds of nodes.

include common exchange-undo file-access file-locks free-space image-files kube-proxy node-binaries write-sizes

# age_of PID: print the age of the process in seconds. `now` and its start are in ticks since the boot, of which there are always
# 100 per second.
age_of() {
    local started
    started=$(process_start "$1")
    [ -n "$started" ] && echo "$(((now - started) / 100))"
}

# Print `missing BINARY` for each one that is not installed. The checks required-binaries and trial-possible know which nodes need
# which.
missing_binaries() {
    local binary
    for binary in awk cmp cpio ctr curl fallocate find findmnt flock grep gzip ip mkfs.ext4 mount nsenter pgrep rpm2cpio sed ss \
        tar unshare xargs; do
        command -v "$binary" >/dev/null || echo "missing $binary"
    done
}

# Print `noexec MOUNT` if this tool's directory is mounted with noexec, so that new binaries cannot be tested there. The last of
# stacked mounts is the one in effect.
noexec_mount() {
    find_existing /var/lib/upgrade-cp
    findmnt --noheadings --raw --output TARGET,OPTIONS --target "$existing" 2>/dev/null </dev/null |
        sed -En '$s/^([^ ]*) (.*,)?noexec(,.*)?$/noexec \1/p'
}

# Print `subordinate-ids FIRST COUNT`: the IDs that the kubelet may give to pods with `hostUsers: false`.
subordinate_ids() {
    command -v getsubids >/dev/null && id kubelet >/dev/null 2>&1 || return 0
    timeout "$((5 * SLOWNESS))" getsubids kubelet </dev/null 2>/dev/null |
        sed -n 's/^0: [^ ]* \([0-9]*\) \([0-9]*\)$/subordinate-ids \1 \2/p'
}

# Print `failed UNIT` for each of these units that has failed, and `kubelet-seconds AGE` if the kubelet is running.
units() {
    local age
    timeout "$((10 * SLOWNESS))" systemctl list-units --state=failed --plain --no-legend kubelet.service containerd.service crio.service \
        docker.service cri-docker.service apt-daily.service apt-daily-upgrade.service unattended-upgrades.service \
        packagekit.service dnf-makecache.service </dev/null 2>/dev/null | sed -n 's/^\([^ ]*\.service\) .*/failed \1/p'
    if age=$(age_of "$(kubelet_property MainPID 2>/dev/null)"); then
        echo "kubelet-seconds $age"
    fi
}

# Print `lock FILE PID SECONDS PROGRAM` for each lock of a package manager that a process holds. SECONDS is the age of that
# process.
locks() {
    local file holder
    # dnf and zypper write the holder's pid to a file
    for file in /var/cache/dnf/metadata_lock.pid /var/lib/dnf/rpmdb_lock.pid /run/zypp.pid; do
        holder=
        read -r holder 2>/dev/null <"$file" || [ -n "$holder" ] || continue
        print_lock "$holder" "$file"
    done
    # shellcheck disable=SC2086,SC2154 # a list of files, from file-locks.sh
    lock_holders /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock $rpm_locks |
        while read -r holder file; do print_lock "$holder" "$file"; done
}

# print_lock PID FILE
print_lock() {
    local program age
    read -r program 2>/dev/null <"/proc/$1/comm" && age=$(age_of "$1") && echo "lock $2 $1 $age $program"
}

# Print `dpkg yes` or `dpkg no`, for whether it is installed, and `broken PACKAGE STATE` for each half-installed package. Pending
# triggers do not count: the next transaction runs them.
packages() {
    local journal
    # an interrupted rpm transaction leaves both versions installed
    if command -v rpm >/dev/null; then
        rpm -q --qf '%{NAME}\n' kubeadm kubelet kubectl 2>/dev/null | grep -v ' ' | sort | uniq -d |
            sed 's/.*/broken & installed-twice/'
    fi
    if ! command -v dpkg-query >/dev/null; then
        echo "dpkg no"
        return
    fi
    echo "dpkg yes"
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Package}\n' </dev/null |
        sed -En '/^ok (installed|config-files|not-installed|triggers-pending|triggers-awaited) /!s/^[^ ]+ ([^ ]+) (.*)/broken \2 \1/p'
    for journal in /var/lib/dpkg/updates/[0-9]*; do
        if [ -e "$journal" ]; then
            echo "broken dpkg's-journal unfinished"
            return
        fi
    done
}

# Print `kept RUN [holds]` for each run that has a directory on this node, with `holds` if it has not restored the package holds.
kept() {
    local directory holds
    for directory in /var/lib/upgrade-cp/keep-*/; do
        case $directory in */keep-*[!0/]*/) ;; *) continue ;; esac # the downloads of `prepare` are not leftovers
        [ -d "$directory" ] || continue
        directory=${directory%/}
        holds=
        [ ! -s "$directory/holds" ] || holds=' holds'
        echo "kept ${directory##*/keep-}$holds"
    done
}

now=$(process_start $$)
[ -n "$now" ] || exit 1
time=$(date +%s.%N) || exit 1
echo "clock $time"
programs=$(binary_directories)
for directory in $programs; do echo "programs $directory"; done
missing_binaries
noexec_mount
denied_paths
# only control planes mount images
if [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ] && ! find_image_mounter; then
    echo "unmountable $unmountable"
fi
# shellcheck disable=SC2086 # a list of words
free_space /var/lib/upgrade-cp $programs "$(image_directory)" /etc/kubernetes/tmp /var/backups/upgrade-cp
report_write_sizes
sed '1d; s/[[:space:]].*//; s/^/swap /' /proc/swaps 2>/dev/null
subordinate_ids
[ ! -e /sys/fs/selinux/enforce ] || echo "selinux enabled"
units
if mode=$(kube_proxy_mode); then echo "kube-proxy-mode $mode"; fi
# locks first: packages look broken while the holder of a lock installs them
locks
packages
kept
# prepared VERSION: `prepare` has passed its trial, recently enough for `apply` to skip it (trial-data.sh)
find "/var/lib/upgrade-cp/keep-$(printf %032d 0)" -maxdepth 1 -name 'tried-*' -mtime -7 2>/dev/null |
    sed 's/.*tried-/prepared /; s/-as-.*//'
exit 0
