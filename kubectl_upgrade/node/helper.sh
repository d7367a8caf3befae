#!/bin/sh
# The client runs this script over ssh as `helper.sh VERB ARGUMENT…`; `main`, at the end, lists the verbs. Its main job is to run
# actions, the scripts that change this node, as systemd units that survive the connection, and to record their results.
#
# A client identifies itself with three words: RUN is the ID of the upgrade, EPOCH increases whenever another client takes that
# run over, and OWNER is the client's own ID. The comment above each verb's function reads `ARGUMENTS → ANSWER | OTHER ANSWER`.
#
# It is installed in BASE/bundle-HASH/, next to actions/. Its state is in BASE:
#   fence                 RUN EPOCH OWNER: the only client that may change this node
#   fence.suspended       the fence of an unfinished run, while a repair holds the node
#   units/UNIT/start      boot-id ID | started SECONDS | fence RUN EPOCH OWNER | action NAME ARGS, one line each
#   units/UNIT/output     the action's output
#   units/UNIT/exit       its exit code, once it has exited
#   units/UNIT/stop       exists once a client has asked the action to end; only trials and forecasts obey
#   keep-RUN/             downloads and undo data of actions; the next run takes over keep-000…, which `prepare` fills
# Backups outlive a run: /var/backups/upgrade-cp/RUN8-VERSION/ (actions/backup-etcd.sh).
# A verb answers with one line `upgrade-cp: ANSWER` on stdout and exit 0; any other exit is a failure, explained on stderr.
# Exit codes are those of sysexits.h. Descriptor 9 holds the lock on BASE, so `9<&-` keeps a child from inheriting that lock.
set -u
# /opt/bin is for systems with a read-only /usr
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
LC_ALL=C
export PATH LC_ALL
unset SLOWNESS # a login must not set it: the shell evaluates it as arithmetic
umask 077
cd / || exit 70

backups=/var/backups/upgrade-cp
# the run ID of `prepare`, whose fence yields to any other
preparation=00000000000000000000000000000000
bundle=${0%/*}
base=${bundle%/*}
# shellcheck source-path=SCRIPTDIR source=lib/unit-state.sh
. "$bundle/lib/unit-state.sh"
# shellcheck source-path=SCRIPTDIR source=lib/time-limits.sh
. "$bundle/lib/time-limits.sh"

answer() { printf 'upgrade-cp: %s\n' "$*"; }

fail() {
    printf 'upgrade-cp helper: %s\n' "$2" >&2
    exit "$1"
}

# --- allow-lists for arguments, whoever sent them ---

is_run() {
    case $1 in *[!0-9a-f]*) return 1 ;; esac
    [ "${#1}" -eq 32 ]
}

is_number() {
    case $1 in '' | *[!0-9]* | 0?* | ??????????*) return 1 ;; esac
}

is_owner() {
    case $1 in *[!0-9a-f]*) return 1 ;; esac
    [ "${#1}" -eq 16 ]
}

is_unit() {
    case $1 in *[!0-9a-f-]*) return 1 ;; esac
    [ "${#1}" -le 48 ]
}

is_action() {
    case $1 in '' | -* | *[!a-z0-9-]*) return 1 ;; esac
    [ -f "$bundle/actions/$1.sh" ]
}

is_argument() {
    case $1 in '' | [!A-Za-z0-9]* | *[!A-Za-z0-9._,:=+/-]*) return 1 ;; esac
    [ "${#1}" -le 256 ]
}

is_version() {
    case $1 in *[!0-9A-Za-z.-]*) return 1 ;; v[0-9]*) [ "${#1}" -le 80 ] ;; *) return 1 ;; esac
}

check_unit() {
    case $1 in
        upgrade-cp-?*) is_unit "${1#upgrade-cp-}" || fail 64 "invalid unit name: $1" ;;
        *) fail 64 "invalid unit name: $1" ;;
    esac
}

check_fence() {
    is_run "$1" || fail 64 "invalid run ID: $1"
    is_number "$2" || fail 64 "invalid epoch: $2"
    is_owner "$3" || fail 64 "invalid owner: $3"
}

check_action() {
    local word
    is_action "$1" || fail 64 "this bundle has no action $1"
    shift
    for word; do is_argument "$word" || fail 64 "invalid argument: $word"; done
}

# --- records ---

# the lock is released when the process exits, so nothing is left to clean up after a crash
lock() {
    exec 9<"$base" || fail 73 "cannot open $base"
    await_lock 9 || fail 75 "$base has been locked for at least 20 seconds; another call hangs: fuser -v $base"
}

# record FILE TEXT: write the file atomically and durably
record() {
    printf '%s\n' "$2" >"$1.tmp" && sync -d "$1.tmp" && mv "$1.tmp" "$1" && sync -d "${1%/*}"
}

fence() {
    if [ -e "$base/fence" ]; then cat "$base/fence"; else echo none; fi
}

# state_of UNIT: print absent, running, exited N or interrupted.
state_of() {
    unit_state "$base/units/$1" "$1" || fail 69 "systemd does not say whether $1 runs"
}

# Print the unit that is running, if any.
running_unit() {
    local directory name state
    for directory in "$base"/units/*/; do
        # skip finished units, or each step would slow down the next one
        if [ ! -d "$directory" ] || [ -e "$directory/exit" ]; then continue; fi
        name=${directory%/}
        name=${name##*/}
        state=$(state_of "$name") || exit "$?"
        [ "$state" != running ] || echo "$name"
    done
}

# may_replace HELD RUN EPOCH OWNER: may this run replace the current fence? Only if there is none, or it is that of
# `prepare`, its own, or a lower epoch of the same run.
may_replace() {
    local held_epoch
    case $1 in
        none | "$preparation "* | "$2 $3 $4") return 0 ;;
        "$2 "*) ;; # another client of the same run: the epochs decide
        *) return 1 ;;
    esac
    held_epoch=${1#* }
    held_epoch=${held_epoch%% *}
    is_number "$held_epoch" && [ "$held_epoch" -lt "$3" ]
}

# is_repair RUN: the ID of a repair ends with "repair" in hexadecimal. A repair takes precedence over any other kind of run.
is_repair() {
    case $1 in *726570616972) ;; *) return 1 ;; esac
}

# --- verbs ---

# RUN EPOCH OWNER → raised | raised unused, if no action is recorded | held RUN EPOCH OWNER
raise_fence() {
    local held
    check_fence "$1" "$2" "$3"
    lock
    held=$(fence)
    if ! may_replace "$held" "$1" "$2" "$3"; then
        if ! is_repair "$1" || is_repair "${held%% *}"; then
            answer "held $held"
            return
        fi
        record "$base/fence.suspended" "$held" || fail 74 "cannot write $base/fence.suspended"
    fi
    [ "$held" = "$1 $2 $3" ] || record "$base/fence" "$1 $2 $3" || fail 74 "cannot write $base/fence"
    set -- "$base"/units/*/ # $1 is now the first recorded unit, if there is any
    if [ -d "$1" ]; then answer raised; else answer raised unused; fi
}

# RUN EPOCH OWNER UNIT ACTION ARGS… → started | attached | held RUN EPOCH OWNER | held none | busy UNIT | refused WHY
start() {
    local wanted unit held state busy
    check_fence "$1" "$2" "$3"
    check_unit "$4"
    wanted="$1 $2 $3" unit=$4
    shift 4
    check_action "$@"
    lock
    held=$(fence)
    if [ "$held" != "$wanted" ]; then
        answer "held $held"
        return
    fi
    state=$(state_of "$unit") || exit "$?"
    if [ "$state" != absent ]; then
        answer attached
        return
    fi
    busy=$(running_unit) || exit "$?"
    # an action of the suspended run may be waiting for the very API server that the repair has to restore
    if [ -n "$busy" ] && is_repair "${wanted%% *}" && ! grep -q "^fence ${wanted%% *} " "$base/units/$busy/start"; then
        timeout 40 systemctl stop "$busy" </dev/null 9<&-
        busy=$(running_unit) || exit "$?"
    fi
    if [ -n "$busy" ]; then
        answer "busy $busy"
        return
    fi
    begin "$unit" "$wanted" "$@"
}

# reserve_exit RECORD: reserve space for the exit code, which has to be written even if the action fills the disk
reserve_exit() {
    printf '%-8s\n' running >"$1/exit.reserved" && sync -d "$1/exit.reserved"
}

# record_exit RECORD CODE: write the code into that space, atomically and durably
record_exit() {
    printf '%-8s\n' "$2" 1<>"$1/exit.reserved" && sync -d "$1/exit.reserved" && mv "$1/exit.reserved" "$1/exit" && sync -d "$1"
}

# begin UNIT FENCE ACTION ARGS…: record the start, then let systemd call this script again with the verb `run`.
begin() {
    local unit="$1" held="$2" start_record message state oom_policy=''
    shift 2
    start_record="boot-id $(cat /proc/sys/kernel/random/boot_id)
started $(date +%s)
fence $held
action $*"
    if ! { mkdir -p "$base/units/$unit" && sync -d "$base/units" && reserve_exit "$base/units/$unit" &&
        record "$base/units/$unit/start" "$start_record"; }; then
        rm -rf "$base/units/$unit"
        fail 74 "cannot write $base/units/$unit: nothing was started"
    fi
    # When the OOM killer ends one process, such as a trial's API server, systemd would stop the whole unit before it records an exit
    # code. Versions before 243 do not do that, and reject the property.
    [ -z "$(systemctl show --property=DefaultOOMPolicy --value </dev/null 2>/dev/null 9<&-)" ] || oom_policy="continue"
    # The unit keeps the normal CPU priority: a lower one only slows the action down, and does not help a busy API server.
    # SIGPIPE is not ignored, because the shell would print an I/O error whenever `grep -q` or `head` closes a pipe early.
    if ! message=$(systemd-run --quiet --collect --property=IgnoreSIGPIPE=no \
        ${oom_policy:+"--property=OOMPolicy=$oom_policy"} --unit="$unit" \
        /bin/sh "$bundle/helper.sh" run "$unit" "$@" </dev/null 2>&1 9<&-); then
        state=$(state_of "$unit") || exit "$?"
        if [ "$state" = interrupted ]; then # it never started: remove the record, so that it can be retried
            rm -r "$base/units/$unit"
            answer "refused $(printf '%s' "$message" | tr '\n' ' ')"
            return
        fi
    fi
    answer started
}

# run UNIT ACTION ARGS…: run the action and record its exit code. Only systemd calls this verb, inside the unit.
run() {
    local unit_record run action code
    check_unit "$1"
    unit_record=$base/units/$1
    shift
    check_action "$@"
    if [ ! -e "$unit_record/start" ] || [ -e "$unit_record/exit" ]; then fail 64 "$unit_record is not to be run"; fi
    # held while the action runs, so that `wait` wakes up however this process exits
    exec 8>"$unit_record/lock" >>"$unit_record/output" 2>&1
    flock 8
    run=$(sed -n 's/^fence \([0-9a-f]*\) .*/\1/p' "$unit_record/start")
    # the first action of a run takes over what `prepare` has downloaded
    if ! is_repair "$run" && [ ! -e "$base/keep-$run" ] && [ -e "$base/keep-$preparation" ]; then
        rm -rf "$base/keep-$preparation/trial-snapshot"* # that of a killed `prepare` may be days old
        rm -f "$base/keep-$preparation/upload-list"
        mv "$base/keep-$preparation" "$base/keep-$run"
    fi
    mkdir -p "$base/keep-$run"
    action=$1
    shift
    measure_slowness
    # actions write system files, which need the usual modes; facts get the same environment (probe.sh)
    (
        umask 022
        exec env -i PATH="$PATH" LC_ALL=C HOME=/root SLOWNESS="$SLOWNESS" \
            UPGRADE_CP_KEEP="$base/keep-$run" UPGRADE_CP_STOP="$unit_record/stop" \
            /bin/sh "$bundle/actions/$action.sh" "$@" </dev/null 8>&-
    )
    code=$?
    # an action that a shutdown killed has not failed: it runs again after the reboot
    [ "$code" -eq 0 ] || [ "$(systemctl is-system-running </dev/null 2>&1)" != stopping ] || exit "$code"
    record_exit "$unit_record" "$code"
    exit "$code"
}

# RUN EPOCH OWNER UNIT → asked | absent | held RUN EPOCH OWNER
# It neither locks nor syncs, because the node's disk may be stalled.
request_stop() {
    local held
    check_fence "$1" "$2" "$3"
    check_unit "$4"
    held=$(fence)
    if [ "$held" != "$1 $2 $3" ]; then
        answer "held $held"
    elif [ -d "$base/units/$4" ]; then
        true >"$base/units/$4/stop" || fail 74 "cannot write $base/units/$4/stop"
        answer asked
    else
        answer absent
    fi
}

# UNIT SECONDS OFFSET → absent | running | exited N | interrupted | stopped, then at most 64 KiB of output from that byte on
await() {
    local unit_record deadline state
    check_unit "$1"
    if ! is_number "$2" || ! is_number "$3" || [ "$2" -gt 30 ]; then fail 64 "invalid time or offset: $2 $3"; fi
    unit_record=$base/units/$1
    deadline=$(($(seconds_since_boot) + $2))
    state=$(state_of "$1") || exit "$?"
    while [ "$state" = running ] && [ "$(seconds_since_boot)" -lt "$deadline" ]; do
        flock -s -w "$((deadline - $(seconds_since_boot)))" "$unit_record/lock" true
        state=$(state_of "$1") || exit "$?"
        # the lock is free just before the action starts, and after it was killed
        [ "$state" != running ] || sleep 0.1
    done
    # After a wait of full length, the client decides whether the action is overdue. It allows more time on a slow node.
    if [ "$state" = running ] && [ "$2" = 30 ]; then measure_slowness && report_slowness; fi
    # it has started, and has ended without an exit code or a reboot: somebody has stopped or killed it
    if [ "$state" = interrupted ] && [ -e "$unit_record/output" ] &&
        grep -Fxq "boot-id $(cat /proc/sys/kernel/random/boot_id)" "$unit_record/start"; then
        state=stopped
    fi
    answer "$state"
    if [ -e "$unit_record/output" ]; then tail -c "+$(($3 + 1))" "$unit_record/output" | head -c 65536; fi
}

# remove_leftovers RUN: remove the incomplete backups and containerd's views of images that killed actions have left.
remove_leftovers() {
    local keep="$base/keep-$1" directory code action version id has_leftovers=''
    shift # from here on, "$@" collects the names of the incomplete backups
    for directory in "$base"/units/*/; do
        code=''
        [ ! -e "$directory/exit" ] || read -r code _ <"$directory/exit"
        if [ "$code" = 0 ] || [ ! -e "$directory/start" ]; then continue; fi
        read -r _ action version id _ <<EOF
$(grep '^action ' "$directory/start")
EOF
        case $action in try-control-plane | forecast-drains | backup-etcd) has_leftovers=yes ;; esac
        if [ "$action" = backup-etcd ]; then
            set -- "$@" "$(printf '%.8s' "${id:-${directory##*/upgrade-cp-}}")-$version"
        fi
    done
    if [ -n "$has_leftovers" ]; then
        timeout 30 env -i PATH="$PATH" LC_ALL=C UPGRADE_CP_KEEP="$keep" \
            /bin/sh "$bundle/actions/remove-leftovers.sh" "$@" </dev/null >/dev/null 2>&1 9<&-
    fi
}

# RUN EPOCH OWNER → released | held RUN EPOCH OWNER | busy UNIT
release() {
    local held busy unfinished mark
    check_fence "$1" "$2" "$3"
    lock
    held=$(fence)
    if ! may_replace "$held" "$1" "$2" "$3"; then
        answer "held $held"
        return
    fi
    busy=$(running_unit) || exit "$?"
    if is_repair "$1" && [ -e "$base/fence.suspended" ] && ! grep -qs "^fence $1 " "$base/units/$busy/start"; then
        # the suspended run keeps its records, so that it can be resumed or aborted
        { mv "$base/fence.suspended" "$base/fence" && sync -d "$base" &&
            rm -rf "$base/keep-$1" "$base/units/upgrade-cp-$(printf '%.8s' "$1")"-*; } || fail 74 "cannot remove records in $base"
        answer released
        return
    fi
    if [ -n "$busy" ]; then
        answer "busy $busy"
        return
    fi
    # an interrupted replacement of the kubelet or the static pods has to be resolved before its undo data is deleted
    unfinished=$base/keep-$1/exchange/put-back.sh
    [ ! -e "$unfinished" ] || /bin/sh "$unfinished" settle ||
        fail 74 \
            "the replacement of this node's components was interrupted, and the kubelet does not restore the old ones: journalctl -u kubelet"
    remove_leftovers "$1"
    rm -rf "$base/keep-$preparation/trial-snapshot"* || fail 74 "cannot remove the copy of etcd in $base/keep-$preparation"
    # the downloads of `prepare` stay for the next run, whose own plan decides whether it uses uploads
    rm -f "$base/keep-$preparation/upload-list"
    if [ "$1" != "$preparation" ]; then
        rm -rf "$base/keep-$1" || fail 74 "cannot remove records in $base"
    elif [ -d "$base/keep-$preparation" ]; then
        rmdir --ignore-fail-on-non-empty "$base/keep-$preparation"
    fi
    rm -rf "$base/units" "$base/fence" "$base/fence.tmp" "$base/fence.suspended" || fail 74 "cannot remove records in $base"
    sync -d "$base"
    # includes bundles of other versions of this tool; one that an administrator installed has no mark
    for mark in "$base"/bundle-*.ours; do
        [ ! -e "$mark" ] || rm -rf "${mark%.ours}" "$mark" || fail 74 "cannot remove ${mark%.ours}"
    done
    rmdir "$base" 2>/dev/null # unless it has other files, or is a mount point
    answer released
}

# RUN EPOCH OWNER VERSION NAME → held RUN EPOCH OWNER | absent | sends BYTES, then that file of this run's backup
# With ID-VERSION in place of VERSION, the file is from that on-demand backup.
fetch() {
    local held file version="${4#[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]-}"
    check_fence "$1" "$2" "$3"
    is_version "$version" || fail 64 "invalid version: $4"
    case $5 in SHA256SUMS | etcd.db | kubernetes.tar | etcdutl) ;; *) fail 64 "not a file of a backup: $5" ;; esac
    held=$(fence)
    if [ "$held" != "$1 $2 $3" ]; then
        answer "held $held"
        return
    fi
    file=$backups/$(printf '%.8s' "$1")-$4/$5
    [ ! -e "$backups/$4/.on-demand" ] || file=$backups/$4/$5
    if [ ! -f "$file" ]; then
        answer absent
        return
    fi
    answer "sends $(stat -c %s "$file")"
    cat "$file" || fail 74 "cannot read $file"
}

# RUN EPOCH OWNER SHA256 BYTES PATH, and the file on stdin → held RUN EPOCH OWNER | received | refused WHY
receive() {
    local held keep="$base/keep-$1" partial checksum
    check_fence "$1" "$2" "$3"
    # a user whom sudo allows only this script must not choose what runs as root
    [ -e "$bundle.ours" ] && [ ! -d "$bundle/facts" ] || fail 77 "an installed bundle accepts no uploads"
    held=$(fence)
    if [ "$held" != "$1 $2 $3" ]; then
        answer "held $held"
        return
    fi
    { is_argument "$4,$5,$6" && cut -d ' ' -f 1-3 "$keep/upload-list" | grep -Fxq "$4 $5 $6"; } ||
        fail 64 "upload-files has not listed $6"
    # the receiver of a lost connection may still be running
    partial=$keep/uploads/$6.$$
    mkdir -p "${partial%/*}"
    checksum=$(head -c "$5" | tee "$partial" | sha256sum)
    if [ "${checksum%% *}" != "$4" ]; then
        answer "refused it does not have the checksum that the index lists"
    elif [ "$(stat -c %s "$partial")" = "$5" ] && sync -d "$partial" && mv "$partial" "$keep/uploads/$6"; then
        answer received
    else
        answer "refused it cannot be written to $keep/uploads"
    fi
    rm -f "$partial"
}

# Does an action hold its lock? Unlike running_unit, this does not ask systemd.
action_holds_lock() {
    local directory
    for directory in "$base"/units/*/; do
        if [ ! -e "$directory/exit" ] && ! flock -s -n "$directory/lock" true; then return 0; fi
    done
    return 1
}

# use_pipe RUN COMMAND…: run a command that opens an action's FIFO, and end it when the action has ended, because it would block.
use_pipe() {
    local run="$1" transfer watcher code
    shift
    # nothing ends a repair's action, and its last reply must not be cut off
    if is_repair "$run"; then
        "$@"
        return
    fi
    { "$@" <&3 3<&- & } 3<&0 # without this detour, a background command would read from /dev/null
    transfer=$!
    (
        while sleep 1 && action_holds_lock; do :; done
        kill "$transfer"
    ) >/dev/null 2>&1 &
    watcher=$!
    wait "$transfer"
    code=$?
    kill "$watcher" 2>/dev/null
    return "$code"
}

# RUN EPOCH OWNER, and a message on stdin → held RUN EPOCH OWNER | absent | replies, then the reply of the running action
ask() {
    local held pipes="$base/keep-$1/pipes"
    check_fence "$1" "$2" "$3"
    held=$(fence)
    if [ "$held" != "$1 $2 $3" ]; then
        answer "held $held"
        return
    fi
    if ! { [ -p "$pipes/in" ] && use_pipe "$1" timeout 20 dd of="$pipes/in" bs=64k conv=nocreat status=none; }; then
        answer absent
        return
    fi
    answer replies
    use_pipe "$1" timeout 120 cat "$pipes/out"
}

main() {
    case "${1-} $#" in # the verb, and the number of arguments including the verb
        "present 1") answer present ;;
        "look "[2-9] | "look "[1-9][0-9] | "look "[1-9][0-9][0-9])
            # shellcheck source-path=SCRIPTDIR source=lib/restricted-facts.sh
            . "$bundle/lib/restricted-facts.sh"
            shift
            run_facts "$@"
            ;;
        "fence 4") raise_fence "$2" "$3" "$4" ;;
        "start "[6-9] | "start "[1-9][0-9]) shift && start "$@" ;;
        "run "[3-9] | "run "[1-9][0-9]) shift && run "$@" ;;
        "wait 4") await "$2" "$3" "$4" ;;
        "stop 5") request_stop "$2" "$3" "$4" "$5" ;;
        "ask 4") ask "$2" "$3" "$4" ;;
        "release 4") release "$2" "$3" "$4" ;;
        "fetch 6") fetch "$2" "$3" "$4" "$5" "$6" ;;
        "receive 7") shift && receive "$@" ;;
        *) fail 64 "unknown verb, or wrong number of arguments: $*" ;;
    esac
    exit 0
}

case $0 in
    /*/*/helper.sh) main "$@" ;;
    *) fail 64 "call it by its full path" ;;
esac
