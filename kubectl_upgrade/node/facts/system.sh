#!/bin/sh
# What of this machine an upgrade leans on: its clock, room on disk, swap, the package manager's order and its locks,
# units that have failed, what older runs left. Few processes: a plan asks hundreds of nodes.

include container-runtime programs file-locks

# ticks_of PID: print when a process started, in ticks since the boot.
ticks_of() {
    local line
    read -r line 2>/dev/null <"/proc/$1/stat" || return 1
    # the name in brackets may hold anything
    # shellcheck disable=SC2086 # a list of words
    set -- ${line##*) }
    echo "${20}"
}

# age_of PID: seconds; 100 ticks a second is what the kernel promises to programs
age_of() {
    local began
    began=$(ticks_of "$1") && echo "$(((now - began) / 100))"
}

# there FOLDER: set `place` to the folder, or to the nearest one above it that exists.
there() {
    place=$1
    while [ ! -d "$place" ]; do
        place=${place%/*}
        place=${place:-/}
    done
}

# FOLDER…: room FOLDER KIB MOUNT
rooms() {
    local wanted places folder free mount
    wanted=$*
    places=
    for folder in $wanted; do
        there "$folder"
        places="$places $place"
    done
    # shellcheck disable=SC2086 # a list of words
    timeout 10 df -Pk $places </dev/null | {
        read -r _
        for folder in $wanted; do
            read -r _ _ _ free _ mount && echo "room $folder $free $mount"
        done
    }
}

# `root`, a top-level key of its configuration; what stands in brackets has keys of its own
containerd_root() {
    local root
    root=$(sed -n '/^[[:space:]]*\[/q; s#^[[:space:]]*root[[:space:]]*=[[:space:]]*["'\'']\(/[A-Za-z0-9._/-]*\)["'\''].*#\1#p' \
        /etc/containerd/config.toml 2>/dev/null)
    echo "${root:-/var/lib/containerd}"
}

image_folder() {
    case $(runtime_endpoint) in
        *crio*) echo /var/lib/containers ;;
        *dockerd*) echo /var/lib/docker ;;
        *) containerd_root ;;
    esac
}

# swap DEVICE
swaps() {
    local device
    [ -r /proc/swaps ] || return 0
    {
        read -r _
        while read -r device _; do echo "swap $device"; done
    } </proc/swaps
}

# subordinate-ids FIRST COUNT: from which this node's kubelet takes IDs for pods with hostUsers: false
subordinate_ids() {
    command -v getsubids >/dev/null && id kubelet >/dev/null 2>&1 || return 0
    timeout 5 getsubids kubelet </dev/null 2>/dev/null | sed -n 's/^0: [^ ]* \([0-9]*\) \([0-9]*\)$/subordinate-ids \1 \2/p'
}

# failed UNIT, and how the kubelet is that runs
units() {
    local unit='' state='' pid=''
    local shown key value
    shown=$(timeout 10 systemctl show --property=Id,ActiveState,MainPID kubelet.service containerd.service \
        crio.service docker.service cri-docker.service apt-daily.service apt-daily-upgrade.service \
        unattended-upgrades.service packagekit.service dnf-makecache.service </dev/null 2>/dev/null)
    while IFS='=' read -r key value; do
        case $key in
            Id) unit=$value ;;
            ActiveState) state=$value ;;
            MainPID) pid=$value ;;
            '') unit_seen ;;
        esac
    done <<END
$shown

END
}

unit_seen() {
    local age
    [ "$state" != failed ] || echo "failed $unit"
    if [ "$unit" = kubelet.service ] && [ "${pid:-0}" -gt 0 ]; then
        age=$(age_of "$pid") && echo "kubelet-seconds $age"
    fi
    unit='' state='' pid=''
}

# lock FILE PID SECONDS PROGRAM, for each lock of a package manager that a process holds
locks() {
    local file holder
    # dnf and zypper write down who holds theirs
    for file in /var/cache/dnf/metadata_lock.pid /var/lib/dnf/rpmdb_lock.pid /run/zypp.pid; do
        holder=
        read -r holder 2>/dev/null <"$file" || [ -n "$holder" ] || continue
        lock_seen "$holder" "$file"
    done
    # shellcheck disable=SC2086,SC2154 # a list of files, from file-locks.sh
    lock_holders /var/lib/dpkg/lock-frontend /var/lib/dpkg/lock /var/lib/apt/lists/lock /var/cache/apt/archives/lock $rpm_locks |
        while read -r holder file; do lock_seen "$holder" "$file"; done
}

# lock_seen PID FILE
lock_seen() {
    local program age
    read -r program 2>/dev/null <"/proc/$1/comm" && age=$(age_of "$1") && echo "lock $2 $1 $age $program"
}

# dpkg yes or no; broken PACKAGE STATE. Pending triggers are none: the next transaction runs them.
packages() {
    local journal
    # an rpm that is there twice
    ! command -v rpm >/dev/null || rpm -q --qf '%{NAME}\n' kubeadm kubelet kubectl 2>/dev/null | grep -v ' ' | sort | uniq -d |
        sed 's/.*/broken & installed-twice/'
    command -v dpkg-query >/dev/null || { echo "dpkg no" && return; }
    echo "dpkg yes"
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Package}\n' </dev/null |
        sed -En '/^ok (installed|config-files|not-installed|triggers-pending|triggers-awaited) /!s/^[^ ]+ ([^ ]+) (.*)/broken \2 \1/p'
    for journal in /var/lib/dpkg/updates/[0-9]*; do
        [ ! -e "$journal" ] || { echo "broken dpkg's-journal unfinished" && return; }
    done
}

# kept RUN, with the word `holds` when packages of this node were never put on hold again
kept() {
    local folder holds
    for folder in /var/lib/upgrade-cp/keep-*/; do
        case $folder in */keep-*[!0/]*/) ;; *) continue ;; esac # what `prepare` has brought is no leftover
        [ -d "$folder" ] || continue
        folder=${folder%/}
        holds=
        [ ! -s "$folder/holds" ] || holds=' holds'
        echo "kept ${folder##*/keep-}$holds"
    done
}

now=$(ticks_of $$) || exit 1
time=$(date +%s.%N) || exit 1
echo "clock $time"
program=$(kubelet_program)
case $program in
    /usr/* | '') programs=/usr ;;
    *) programs=${program%/*} && echo "programs $programs" ;;
esac
rooms /var/lib/upgrade-cp "$programs" "$(image_folder)" /etc/kubernetes /var/backups
swaps
subordinate_ids
units
# before the packages are looked at: who holds a lock may be in the middle of what only looks broken
locks
packages
kept
exit 0
