# Extend time limits on a slow node. Time limits are written for a node of ordinary speed, and are multiplied by SLOWNESS: a whole
# number from 1 to 10. probe.sh and helper.sh measure it before they start a script, and a wait measures it again every few seconds.
#
# Run a command under with_timeout, and limit a wait with retry_for, or with set_deadline and before_deadline.

export SLOWNESS="${SLOWNESS:-1}"
# The state of track_slowness: the uptime in seconds at which it last measured, and how many milliseconds `wait_clock` had fallen behind
# the real clock by then.
_adjusted_at='' _lost_ms=0

seconds_since_boot() {
    cut -d . -f 1 /proc/uptime
}

# Set SLOWNESS by timing a loop that takes about 20 ms on an idle server; each full 50 ms adds one. Unlike the load average, this
# also detects a CPU that is old, emulated, throttled, or shared with other virtual machines.
measure_slowness() {
    local rounds=8000 began ended
    [ -z "${BASH_VERSION-}" ] || rounds=3500
    began=$(cut -d ' ' -f 1 /proc/uptime)
    while [ "$rounds" -gt 0 ]; do rounds=$((rounds - 1)); done
    ended=$(cut -d ' ' -f 1 /proc/uptime)
    SLOWNESS=$(awk -v began="$began" -v ended="$ended" 'BEGIN { n = 1 + int((ended - began) / 0.05); print (n > 10 ? 10 : n) }') ||
        SLOWNESS=1
}

# Print SLOWNESS for the client, which multiplies its own time limits for this node by it (world/nodes/helper_client.py).
report_slowness() {
    echo "upgrade-cp-slowness $SLOWNESS"
}

# Keep SLOWNESS up to date, and set `wait_clock` to the seconds of a clock that runs SLOWNESS times slower than the real one. A wait
# is thus extended only for as long as the node is slow.
track_slowness() {
    local now elapsed
    now=$(seconds_since_boot)
    elapsed=$((now - ${_adjusted_at:=$now}))
    if [ "$elapsed" -ge 5 ]; then
        measure_slowness
        _lost_ms=$((_lost_ms + elapsed * 1000 - elapsed * 1000 / SLOWNESS))
        _adjusted_at=$now elapsed=0
    fi
    wait_clock=$(((_adjusted_at * 1000 - _lost_ms + elapsed * 1000 / SLOWNESS) / 1000))
}

# with_timeout SECONDS BINARY ARGUMENT…: run the binary under `timeout` for SECONDS times SLOWNESS, and return the exit code. A timeout is
# reported on stderr, because the binary's last output would otherwise be mistaken for the error.
with_timeout() {
    local seconds="$1"
    shift
    timeout "$((seconds * SLOWNESS))" "$@"
    report_timeout "$?" "$seconds" "${1##*/}"
}

# report_timeout CODE SECONDS NAME: return this exit code of `timeout`, and say on stderr if it means that NAME was stopped.
report_timeout() {
    case $1 in
        124) echo "timeout: $3 did not finish within $(($2 * SLOWNESS)) s" >&2 ;;
        137) echo "killed: $3 got SIGKILL, for example after a timeout or for lack of memory" >&2 ;;
    esac
    return "$1"
}

# set_deadline SECONDS: set `deadline` to that many seconds from now on `wait_clock`. The caller declares the variable as local.
set_deadline() {
    track_slowness
    deadline=$((wait_clock + $1))
}

# Return 0 until the `deadline` from set_deadline has passed.
before_deadline() {
    track_slowness
    [ "$wait_clock" -lt "$deadline" ]
}

# retry_for SECONDS PAUSE COMMAND…: repeat the command until it succeeds. Returns 1 after SECONDS, or later on a slow node.
retry_for() {
    local deadline pause="$2"
    set_deadline "$1"
    shift 2
    until "$@"; do
        before_deadline || return 1
        sleep "$pause"
    done
}

# retry_for_exactly SECONDS PAUSE COMMAND…: the same for a timeout from the plan, which is never extended.
retry_for_exactly() {
    local give_up_at pause="$2"
    give_up_at=$(($(seconds_since_boot) + $1))
    shift 2
    until "$@"; do
        [ "$(seconds_since_boot)" -lt "$give_up_at" ] || return 1
        track_slowness
        sleep "$pause"
    done
}

# await_lock DESCRIPTOR: lock the file that is open on this descriptor. Waits up to 20 s, longer on a slow node, for another process to
# release it, and then returns 1.
await_lock() {
    if ! flock -n "$1"; then
        measure_slowness && flock -w "$((20 * SLOWNESS))" "$1"
    fi
}
