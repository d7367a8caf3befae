# Find the process that holds a package manager's lock.

# shellcheck disable=SC2034 # for the callers
rpm_locks='/var/lib/rpm/.rpm.lock /usr/lib/sysimage/rpm/.rpm.lock /run/dnf/rpmtransaction.lock'

# lock_holders FILE…: print `PID FILE` for each of these lock files that a process has locked.
# awk reads /proc/locks by the page. The shell would read it by the byte, and miss lines while other locks come and go.
# The holder's open files show which file a lock is on: inode numbers repeat across file systems.
# A line of /proc/locks is `1: POSIX ADVISORY WRITE PID MAJOR:MINOR:INODE START END`.
lock_holders() {
    local directories locked pid descriptor
    directories=$(awk '$2 == "POSIX" && $4 == "WRITE" && !seen[$5]++ { print "/proc/" $5 "/fd" }' /proc/locks 2>/dev/null)
    [ -n "$directories" ] || return 0
    for locked; do
        [ -e "$locked" ] || continue
        # shellcheck disable=SC2086 # a list of directories
        find $directories -lname "$locked" 2>/dev/null | while IFS=/ read -r _ _ pid _ descriptor; do
            if grep -qs '^lock:.*POSIX.*WRITE' "/proc/$pid/fdinfo/$descriptor"; then
                echo "$pid $locked"
            fi
        done
    done
}
