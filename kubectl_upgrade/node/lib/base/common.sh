# Small helpers for both facts and actions. A fact is a script that only reads a node, and an action is one that changes it.

include probe-cache time-limits

kubernetes_components='kube-apiserver kube-controller-manager kube-scheduler'
# shellcheck disable=SC2034 # not every script uses it
all_components="etcd $kubernetes_components"

# die MESSAGE: print the message on stderr, and exit with 1. This is how a fact reports an error.
die() {
    printf '%s\n' "$1" >&2
    exit 1
}

# one_line [LENGTH]: join the lines on stdin with spaces for an error message, and cut the result to LENGTH bytes, 600 by default.
one_line() {
    LC_ALL=C awk -v most="${1:-600}" \
        'length(text) < most { text = substr(text $0 " ", 1, most) } END { sub(/ +$/, "", text); if (NR) print text }'
}

# last_line TEXT: print its last line, shortened for an error message.
last_line() {
    printf '%s\n' "$1" | tail -n 1 | cut -c 1-300
}

# local_host BIND_ADDRESS: print the host part of a URL that reaches a server on this node.
local_host() {
    case $1 in
        '' | 0.0.0.0 | ::) echo 127.0.0.1 ;;
        *:*) echo "[$1]" ;;
        *) echo "$1" ;;
    esac
}

# pids_named NAME: print the PIDs of the processes with this name, of which the kernel keeps 15 characters.
pids_named() {
    grep -lsxF "$(printf '%.15s' "$1")" /proc/[0-9]*/comm | tr -dc '0-9\n'
}

# on_exit COMMAND: run it when this shell exits, also after a signal.
on_exit() {
    # shellcheck disable=SC2064 # the caller quotes the command
    trap "$1" EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
}

# make_scratch NAME: set `scratch` to a new directory in /run, which is removed on exit. Facts must leave nothing on the node.
# shellcheck disable=SC2034 # for the caller
make_scratch() {
    scratch=$(mktemp -d "/run/upgrade-cp-$1.XXXXXX") || exit 1
    # shellcheck disable=SC2016 # expanded on exit
    on_exit 'rm -rf "$scratch"'
}

# run_go SECONDS COMMAND…: run a Go binary that only prints its version or configuration, with a time limit. It exits too soon to
# benefit from garbage collection or a second CPU.
run_go() {
    local seconds="$1"
    shift
    GOGC=off GOMAXPROCS=1 timeout "$((seconds * SLOWNESS))" "$@" </dev/null
    report_timeout "$?" "$seconds" "${1##*/}"
}

# kubelet_property NAME: print a property of the kubelet's systemd unit.
kubelet_property() {
    if [ -n "${UPGRADE_CP_KUBELET_UNIT-}" ]; then
        printf '%s\n' "$UPGRADE_CP_KUBELET_UNIT" | sed -n "s/^$1=//p"
    else
        systemctl show kubelet --property="$1" --value </dev/null
    fi
}

# Print the variables that systemd passes to all units.
systemd_environment() {
    if [ -n "${UPGRADE_CP_SYSTEMD_ENVIRONMENT-}" ]; then
        printf '%s\n' "$UPGRADE_CP_SYSTEMD_ENVIRONMENT"
    else
        timeout "$((3 * SLOWNESS))" systemctl show-environment 2>/dev/null </dev/null
    fi
}

# Export the answers for the two functions above, because systemctl cannot reach systemd from another PID namespace.
export_systemd_answers() {
    UPGRADE_CP_KUBELET_UNIT=$(timeout "$((10 * SLOWNESS))" systemctl show kubelet 2>/dev/null </dev/null)
    UPGRADE_CP_SYSTEMD_ENVIRONMENT=$(systemd_environment)
    export UPGRADE_CP_KUBELET_UNIT UPGRADE_CP_SYSTEMD_ENVIRONMENT
}

# free_kib DIRECTORY: print the available space of its file system, in KiB.
free_kib() {
    df -Pk "$1" </dev/null | awk 'NR == 2 { print $4 }'
}

# Print the sum of the numbers on stdin.
sum_lines() {
    awk '{ sum += $1 } END { printf "%.0f", sum }'
}
