#!/bin/sh
# The entry point on a node. The client, `kubectl upgrade-cp`, runs it over ssh as `helper.sh VERB ARGUMENT…`. Its main job is to run
# actions, the scripts that change this node, as systemd units that survive the connection, and to record their results.
#
# A client calls the verbs in this order: `fence` reserves the node, `start` starts an action, `wait` returns its output and result,
# and `release` cleans up at the end. `stop` and `ask` talk to a running action, `fetch` and `receive` transfer files, and `look`
# runs facts, the scripts that only read. `present` only confirms that this script is installed.
# The file has four parts: argument checks, state on disk, the verbs, and `main`.
#
# A client identifies itself with three words: RUN is the ID of the upgrade, EPOCH increases whenever another client takes that
# run over, and OWNER is the client's own ID. Two kinds of run are special: that of the command `prepare`, which downloads ahead of
# an upgrade and yields to any other run, and a repair of a broken control plane, which suspends any other run.
#
# It is installed in BASE/bundle-HASH/, next to actions/. Its state is in BASE:
#   fence                 RUN EPOCH OWNER: the only client that may change this node
#   fence.suspended       the fence of an unfinished run, while a repair holds the node
#   units/UNIT/start      boot-id ID | started SECONDS | fence RUN EPOCH OWNER | action NAME ARGS, one line each
#   units/UNIT/output     the action's output
#   units/UNIT/exit       its exit code, once it has exited
#   units/UNIT/stop       exists once a client has asked the action to end; only dry runs (trials and forecasts) obey
#   keep-RUN/             downloads and undo data of actions; the next run takes over the directory that `prepare` has filled
# Backups outlive a run. They are in /var/backups/upgrade-cp/ID-VERSION/, where ID is usually the first 8 characters of RUN.
#
# A verb answers with one line `upgrade-cp: ANSWER` on stdout and exit 0; any other exit is a failure, explained on stderr.
# The comment above each verb reads `VERB ARGUMENTS → ANSWER | OTHER ANSWER`. The answer `held …` names the client that has the fence.
# Descriptor 9 holds the lock on BASE, so `9<&-` keeps a child from inheriting that lock.
set -u
# /opt/bin is for systems with a read-only /usr
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
LC_ALL=C
export PATH LC_ALL
# SLOWNESS multiplies time limits on a slow node. The shell evaluates it as arithmetic, so it must not come from the caller.
unset SLOWNESS
umask 077

# the exit codes of sysexits.h
EX_USAGE=64 EX_UNAVAILABLE=69 EX_SOFTWARE=70 EX_CANTCREAT=73 EX_IOERR=74 EX_TEMPFAIL=75 EX_NOPERM=77
cd / || exit "$EX_SOFTWARE"

backups=/var/backups/upgrade-cp
needrestart_exception=/etc/needrestart/conf.d/zz-upgrade-cp.conf
prepare_run=00000000000000000000000000000000
bundle=${0%/*}
base=${bundle%/*}
# shellcheck source-path=SCRIPTDIR source=lib/unit-state.sh
. "$bundle/lib/unit-state.sh"
# shellcheck source-path=SCRIPTDIR source=lib/time-limits.sh
. "$bundle/lib/time-limits.sh"

answer() { printf 'upgrade-cp: %s\n' "$*"; }

# fail CODE MESSAGE
fail() {
    printf 'upgrade-cp helper: %s\n' "$2" >&2
    exit "$1"
}

# --- Argument checks: this script runs as root, so every argument has to match an allow-list ---

# is_hex TEXT LENGTH
is_hex() {
    case $1 in *[!0-9a-f]*) return 1 ;; esac
    [ "${#1}" -eq "$2" ]
}

# At most nine digits, and no leading zero, which shell arithmetic would read as octal.
is_number() {
    case $1 in '' | *[!0-9]* | 0?* | ??????????*) return 1 ;; esac
}

is_unit() {
    local id="${1#upgrade-cp-}"
    case $id in "$1" | '' | *[!0-9a-f-]*) return 1 ;; esac
    [ "${#id}" -le 48 ]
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
    is_unit "$1" || fail "$EX_USAGE" "invalid unit name: $1"
}

check_fence() {
    is_hex "$1" 32 || fail "$EX_USAGE" "invalid run ID: $1"
    is_number "$2" || fail "$EX_USAGE" "invalid epoch: $2"
    is_hex "$3" 16 || fail "$EX_USAGE" "invalid owner: $3"
}

check_action() {
    local word
    is_action "$1" || fail "$EX_USAGE" "this bundle has no action $1"
    shift
    for word; do is_argument "$word" || fail "$EX_USAGE" "invalid argument: $word"; done
}

# --- State on disk ---

# Let only one call at a time change the state. The lock ends with this process, so a crash leaves nothing to clean up.
lock() {
    exec 9<"$base" || fail "$EX_CANTCREAT" "cannot open $base"
    await_lock 9 || fail "$EX_TEMPFAIL" "$base has been locked for at least 20 seconds; another call hangs: fuser -v $base"
}

# write_durably FILE TEXT: replace the file atomically, and flush it to disk.
write_durably() {
    printf '%s\n' "$2" >"$1.tmp" && sync -d "$1.tmp" && mv "$1.tmp" "$1" && sync -d "${1%/*}"
}

current_fence() {
    if [ -e "$base/fence" ]; then cat "$base/fence"; else echo none; fi
}

# require_fence "RUN EPOCH OWNER": unless this client has the fence, answer `held …` and exit.
require_fence() {
    local held
    held=$(current_fence)
    if [ "$held" != "$1" ]; then
        answer "held $held"
        exit 0
    fi
}

# state_of UNIT: print absent, running, exited N, or interrupted if it has ended without an exit code.
state_of() {
    unit_state "$base/units/$1" "$1" || fail "$EX_UNAVAILABLE" "systemd does not say whether $1 runs"
}

# Print the unit that is running, if any.
running_unit() {
    local directory name state
    for directory in "$base"/units/*/; do
        # Skip finished units without examining them, or each call would take longer than the one before.
        if [ ! -d "$directory" ] || [ -e "$directory/exit" ]; then continue; fi
        name=${directory%/}
        name=${name##*/}
        state=$(state_of "$name") || exit "$?"
        [ "$state" != running ] || echo "$name"
    done
}

# may_replace HELD RUN EPOCH OWNER: may this client replace the fence HELD? It may if there is no fence, or if the fence belongs to
# `prepare`, to this client, or to an earlier epoch of the same run.
may_replace() {
    local held="$1" run="$2" epoch="$3" owner="$4" held_epoch
    case $held in
        none | "$prepare_run "* | "$run $epoch $owner") return 0 ;;
        "$run "*) ;; # another client of the same run: the epochs decide
        *) return 1 ;;
    esac
    held_epoch=${held#* }
    held_epoch=${held_epoch%% *}
    is_number "$held_epoch" && [ "$held_epoch" -lt "$epoch" ]
}

# short_id ID: print its first 8 characters, which the names of units and backups contain.
short_id() { printf '%.8s' "$1"; }

# is_repair RUN: the ID of a repair ends with "repair" in hexadecimal. A repair takes precedence over any other kind of run.
is_repair() {
    case $1 in *726570616972) return 0 ;; *) return 1 ;; esac
}

# --- The verbs ---

# fence RUN EPOCH OWNER → raised | raised unused | held …
# Reserve the node for this client. `unused` means that no action has run here yet.
raise_fence() {
    local run="$1" caller="$1 $2 $3" held
    check_fence "$1" "$2" "$3"
    lock
    held=$(current_fence)
    if ! may_replace "$held" "$1" "$2" "$3"; then
        # A repair may still suspend the other run, unless that is a repair too.
        if ! is_repair "$run" || is_repair "${held%% *}"; then
            answer "held $held"
            return
        fi
        write_durably "$base/fence.suspended" "$held" || fail "$EX_IOERR" "cannot write $base/fence.suspended"
    fi
    [ "$held" = "$caller" ] || write_durably "$base/fence" "$caller" || fail "$EX_IOERR" "cannot write $base/fence"
    set -- "$base"/units/*/ # $1 is now the first recorded unit, if there is any
    if [ -d "$1" ]; then answer raised; else answer raised unused; fi
}

# start RUN EPOCH OWNER UNIT ACTION ARGS… → started | attached | held … | busy UNIT | refused WHY
# `attached` means that the unit was started before, so a client can safely repeat this call. Only one action runs at a time.
start() {
    local run="$1" caller="$1 $2 $3" unit="$4" state busy
    check_fence "$1" "$2" "$3"
    check_unit "$4"
    shift 4
    check_action "$@"
    lock
    require_fence "$caller"
    state=$(state_of "$unit") || exit "$?"
    if [ "$state" != absent ]; then
        answer attached
        return
    fi
    busy=$(running_unit) || exit "$?"
    # A repair stops another run's action, which may be waiting for the very API server that the repair has to restore.
    if [ -n "$busy" ] && is_repair "$run" && ! grep -q "^fence $run " "$base/units/$busy/start"; then
        timeout 40 systemctl stop "$busy" </dev/null 9<&-
        busy=$(running_unit) || exit "$?"
    fi
    if [ -n "$busy" ]; then
        answer "busy $busy"
        return
    fi
    start_unit "$unit" "$caller" "$@"
}

# reserve_exit DIRECTORY: reserve space for the exit code, which has to be written even if the action fills the disk
reserve_exit() {
    printf '%-8s\n' running >"$1/exit.reserved" && sync -d "$1/exit.reserved"
}

# record_exit DIRECTORY CODE: write the code into that space. Unlike `>`, `1<>` does not truncate the file, which would free it.
record_exit() {
    printf '%-8s\n' "$2" 1<>"$1/exit.reserved" && sync -d "$1/exit.reserved" && mv "$1/exit.reserved" "$1/exit" && sync -d "$1"
}

# After an unattended update, needrestart restarts every service that uses a replaced library, which would interrupt an action.
# It reads its directory in alphabetical order, and fails on an incomplete file. A failure to write this one stops nothing.
exempt_from_needrestart() {
    if [ -d "${needrestart_exception%/*}" ] && [ ! -e "$needrestart_exception" ]; then
        # shellcheck disable=SC2016 # Perl code
        (umask 022 && write_durably "$needrestart_exception" '# Written by kubectl upgrade-cp, and removed when its run ends.
push @{$nrconf{blacklist_rc}}, qr(^(resume-)?upgrade-cp-);') 2>/dev/null
    fi
}

# start_unit UNIT FENCE ACTION ARGS…: record the start, then let systemd call this script again with the verb `run`.
start_unit() {
    local unit="$1" held="$2" start_record message state oom_policy=''
    shift 2
    start_record="boot-id $(cat /proc/sys/kernel/random/boot_id)
started $(date +%s)
fence $held
action $*"
    if ! { mkdir -p "$base/units/$unit" && sync -d "$base/units" && reserve_exit "$base/units/$unit" &&
        write_durably "$base/units/$unit/start" "$start_record"; }; then
        rm -rf "$base/units/$unit"
        fail "$EX_IOERR" "cannot write $base/units/$unit: nothing was started"
    fi
    exempt_from_needrestart
    # When the OOM killer ends one process, such as a trial's API server, systemd would stop the whole unit before it records an exit
    # code. OOMPolicy=continue prevents that. Before version 243, systemd neither needs nor accepts this property.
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
    if [ ! -e "$unit_record/start" ] || [ -e "$unit_record/exit" ]; then fail "$EX_USAGE" "$unit_record is not to be run"; fi
    # Hold the unit's lock while the action runs. The verb `wait` blocks on it, and so wakes up however this process exits.
    exec 8>"$unit_record/lock" >>"$unit_record/output" 2>&1
    flock 8
    run=$(sed -n 's/^fence \([0-9a-f]*\) .*/\1/p' "$unit_record/start")
    # The first action of a run takes over what `prepare` has downloaded, but not its etcd snapshot, which may be days old.
    if ! is_repair "$run" && [ ! -e "$base/keep-$run" ] && [ -e "$base/keep-$prepare_run" ]; then
        rm -rf "$base/keep-$prepare_run/trial-snapshot"*
        # Its own plan decides whether it uses uploads, and whether it is a rollback.
        rm -f "$base/keep-$prepare_run/upload-list" "$base/keep-$prepare_run/rollback"
        mv "$base/keep-$prepare_run" "$base/keep-$run"
    fi
    mkdir -p "$base/keep-$run"
    action=$1
    shift
    measure_slowness
    # Actions write system files, which need the usual umask. Keep this environment the same as that of facts in probe.sh.
    (
        umask 022
        exec env -i PATH="$PATH" LC_ALL=C HOME=/root SLOWNESS="$SLOWNESS" \
            UPGRADE_CP_KEEP="$base/keep-$run" UPGRADE_CP_STOP="$unit_record/stop" \
            /bin/sh "$bundle/actions/$action.sh" "$@" </dev/null 8>&-
    )
    code=$?
    # An action that a shutdown killed has not failed. Without a recorded exit code, it runs again after the reboot.
    if [ "$code" -ne 0 ] && [ "$(systemctl is-system-running </dev/null 2>&1)" = stopping ]; then exit "$code"; fi
    record_exit "$unit_record" "$code"
    exit "$code"
}

# stop RUN EPOCH OWNER UNIT → asked | absent | held …
# Ask the action to end. This neither locks nor syncs, because the node's disk may be stalled.
request_stop() {
    local caller="$1 $2 $3" unit="$4"
    check_fence "$1" "$2" "$3"
    check_unit "$unit"
    require_fence "$caller"
    if [ -d "$base/units/$unit" ]; then
        true >"$base/units/$unit/stop" || fail "$EX_IOERR" "cannot write $base/units/$unit/stop"
        answer asked
    else
        answer absent
    fi
}

# wait UNIT SECONDS OFFSET → absent | running | exited N | interrupted | stopped
# Wait up to SECONDS for the action to end. At most 64 KiB of its output follow the answer, from the byte OFFSET on.
await() {
    local unit="$1" seconds="$2" offset="$3" longest_wait=30 unit_record deadline state
    check_unit "$unit"
    if ! is_number "$seconds" || ! is_number "$offset" || [ "$seconds" -gt "$longest_wait" ]; then
        fail "$EX_USAGE" "invalid time or offset: $seconds $offset"
    fi
    unit_record=$base/units/$unit
    deadline=$(($(seconds_since_boot) + seconds))
    state=$(state_of "$unit") || exit "$?"
    while [ "$state" = running ] && [ "$(seconds_since_boot)" -lt "$deadline" ]; do
        flock -s -w "$((deadline - $(seconds_since_boot)))" "$unit_record/lock" true
        state=$(state_of "$unit") || exit "$?"
        # Avoid a busy loop: the lock is also free just before the action starts, and after it was killed.
        [ "$state" != running ] || sleep 0.1
    done
    # After a wait of full length, the client decides whether the action is overdue. It allows more time on a slow node.
    if [ "$state" = running ] && [ "$seconds" = "$longest_wait" ]; then measure_slowness && report_slowness; fi
    # If the action has started, and has ended without an exit code or a reboot, somebody has stopped or killed it.
    if [ "$state" = interrupted ] && [ -e "$unit_record/output" ] &&
        grep -Fxq "boot-id $(cat /proc/sys/kernel/random/boot_id)" "$unit_record/start"; then
        state=stopped
    fi
    answer "$state"
    if [ -e "$unit_record/output" ]; then tail -c "+$((offset + 1))" "$unit_record/output" | head -c 65536; fi
}

# remove_leftovers RUN: remove what failed or killed actions have left: incomplete backups, and containerd's snapshots of images.
remove_leftovers() {
    local keep="$base/keep-$1" directory code action version id has_leftovers=''
    shift # from here on, "$@" collects the names of the incomplete backups
    for directory in "$base"/units/*/; do
        code=''
        [ ! -e "$directory/exit" ] || read -r code _ <"$directory/exit"
        if [ "$code" = 0 ] || [ ! -e "$directory/start" ]; then continue; fi
        # The line of a backup reads `action backup-etcd VERSION [ID]`. Without an ID, the unit's name has that of the run.
        read -r _ action version id _ <<EOF
$(grep '^action ' "$directory/start")
EOF
        case $action in try-control-plane | forecast-drains | backup-etcd) has_leftovers=yes ;; esac
        # Any action that restarts a component may have started a trial first.
        [ ! -d "$keep/trial" ] || has_leftovers=yes
        if [ "$action" = backup-etcd ]; then
            id=${id:-${directory##*/upgrade-cp-}} # the rest of the unit's name starts with the run's ID
            # Append the backup's name to "$@", which is the only array in POSIX sh.
            set -- "$@" "$(short_id "$id")-$version"
        fi
    done
    if [ -n "$has_leftovers" ]; then
        timeout 30 env -i PATH="$PATH" LC_ALL=C UPGRADE_CP_KEEP="$keep" \
            /bin/sh "$bundle/actions/remove-leftovers.sh" "$@" </dev/null >/dev/null 2>&1 9<&-
    fi
}

# release RUN EPOCH OWNER → released | held … | busy UNIT
# End the run on this node: remove its files, the fence, and the bundle with this script.
release() {
    local run="$1" held busy undo_script mark
    check_fence "$1" "$2" "$3"
    lock
    held=$(current_fence)
    if ! may_replace "$held" "$1" "$2" "$3"; then
        answer "held $held"
        return
    fi
    busy=$(running_unit) || exit "$?"
    # A repair that has suspended another run returns the fence to it, unless the repair's own action is still running.
    # If no action is running, $busy is empty, so grep finds no such file and the fence is returned.
    if is_repair "$run" && [ -e "$base/fence.suspended" ] && ! grep -qs "^fence $run " "$base/units/$busy/start"; then
        # the suspended run keeps its records, so that it can be resumed or aborted
        { mv "$base/fence.suspended" "$base/fence" && sync -d "$base" &&
            rm -rf "$base/keep-$run" "$base/units/upgrade-cp-$(short_id "$run")"-*; } ||
            fail "$EX_IOERR" "cannot remove records in $base"
        answer released
        return
    fi
    if [ -n "$busy" ]; then
        answer "busy $busy"
        return
    fi
    # If a replacement of the kubelet or the static pods was interrupted, restore the old files before the undo data is deleted.
    # put-back.sh is the action's copy of exchange-undo.sh, and `settle` makes it do that. Other versions rely on both names.
    undo_script=$base/keep-$run/exchange/put-back.sh
    [ ! -e "$undo_script" ] || /bin/sh "$undo_script" settle ||
        fail "$EX_IOERR" \
            "the replacement of this node's components was interrupted, and the kubelet does not restore the old ones: journalctl -u kubelet"
    remove_leftovers "$run"
    rm -rf "$base/keep-$prepare_run/trial-snapshot"* || fail "$EX_IOERR" "cannot remove the copy of etcd in $base/keep-$prepare_run"
    # the downloads of `prepare` stay for the next run, whose own plan decides whether it uses uploads
    rm -f "$base/keep-$prepare_run/upload-list"
    if [ "$run" != "$prepare_run" ]; then
        rm -rf "$base/keep-$run" || fail "$EX_IOERR" "cannot remove records in $base"
    elif [ -d "$base/keep-$prepare_run" ]; then
        rmdir --ignore-fail-on-non-empty "$base/keep-$prepare_run"
    fi
    rm -rf "$base/units" "$base/fence" "$base/fence.tmp" "$base/fence.suspended" ||
        fail "$EX_IOERR" "cannot remove records in $base"
    sync -d "$base"
    rm -f "$needrestart_exception" "$needrestart_exception.tmp" 2>/dev/null
    # Remove the bundles that a client of any version has installed. One that an administrator installed has no .ours file, and stays.
    for mark in "$base"/bundle-*.ours; do
        [ ! -e "$mark" ] || rm -rf "${mark%.ours}" "$mark" || fail "$EX_IOERR" "cannot remove ${mark%.ours}"
    done
    rmdir "$base" 2>/dev/null # unless it has other files, or is a mount point
    answer released
}

# fetch RUN EPOCH OWNER BACKUP NAME → held … | absent | sends BYTES, followed by the file NAME of that backup
# BACKUP is VERSION for this run's own backup, or ID-VERSION for one that was taken on demand.
fetch() {
    local run="$1" caller="$1 $2 $3" backup="$4" name="$5" file version
    version=${backup#[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]-} # without the ID, if it has one
    check_fence "$1" "$2" "$3"
    is_version "$version" || fail "$EX_USAGE" "invalid version: $backup"
    case $name in SHA256SUMS | etcd.db | kubernetes.tar | etcdutl) ;; *) fail "$EX_USAGE" "not a file of a backup: $name" ;; esac
    require_fence "$caller"
    file=$backups/$(short_id "$run")-$backup/$name
    [ ! -e "$backups/$backup/.on-demand" ] || file=$backups/$backup/$name
    if [ ! -f "$file" ]; then
        answer absent
        return
    fi
    answer "sends $(stat -c %s "$file")"
    cat "$file" || fail "$EX_IOERR" "cannot read $file"
}

# receive RUN EPOCH OWNER SHA256 BYTES PATH → held … | received | refused WHY
# Save the file on stdin, provided that the action upload-files has listed it in `upload-list`.
receive() {
    local caller="$1 $2 $3" sha256="$4" bytes="$5" path="$6" keep="$base/keep-$1" partial checksum=''
    check_fence "$1" "$2" "$3"
    # An administrator installs the bundle to limit sudo to this script. Such a user must not upload binaries that then run as root.
    # Such a bundle has no .ours file, and it is the only kind that contains facts/. Either sign is enough to refuse.
    [ -e "$bundle.ours" ] && [ ! -d "$bundle/facts" ] || fail "$EX_NOPERM" "an installed bundle accepts no uploads"
    require_fence "$caller"
    { is_argument "$sha256,$bytes,$path" && cut -d ' ' -f 1-3 "$keep/upload-list" | grep -Fxq "$sha256 $bytes $path"; } ||
        fail "$EX_USAGE" "upload-files has not listed $path"
    # The name includes the PID, because an earlier call that lost its connection may still be writing.
    partial=$keep/uploads/$path.$$
    mkdir -p "${partial%/*}"
    if head -c "$bytes" >"$partial"; then
        checksum=$(sha256sum <"$partial")
    fi
    if [ -n "$checksum" ] && [ "${checksum%% *}" != "$sha256" ]; then
        answer "refused it does not have the checksum that the index lists"
    elif [ -n "$checksum" ] && sync -d "$partial" && mv "$partial" "$keep/uploads/$path"; then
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

# use_pipe RUN COMMAND…: run a command that opens an action's FIFO. Kill it once the action has ended, or it would block.
use_pipe() {
    local run="$1" transfer watcher code
    shift
    # A repair needs no watcher: nothing ends its action early, and its last reply must not be cut off.
    if is_repair "$run"; then
        "$@"
        return
    fi
    { "$@" <&3 3<&- & } 3<&0 # pass stdin through descriptor 3, or a background command would read from /dev/null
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

# ask RUN EPOCH OWNER → held … | absent | replies, followed by the reply
# Pass the message on stdin to the running action, through a pair of FIFOs.
ask() {
    local run="$1" caller="$1 $2 $3" pipes="$base/keep-$1/pipes"
    check_fence "$1" "$2" "$3"
    require_fence "$caller"
    if ! { [ -p "$pipes/in" ] && use_pipe "$run" timeout 20 dd of="$pipes/in" bs=64k conv=nocreat status=none; }; then
        answer absent
        return
    fi
    answer replies
    use_pipe "$run" timeout 120 cat "$pipes/out"
}

main() {
    # Each pattern has the verb, and the number of arguments including the verb. For example, `start` takes 6 to 99.
    case "${1-} $#" in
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
        *) fail "$EX_USAGE" "unknown verb, or wrong number of arguments: $*" ;;
    esac
    exit 0
}

# `bundle` and `base` are derived from $0, so it has to be an absolute path.
case $0 in
    /*/*/helper.sh) main "$@" ;;
    *) fail "$EX_USAGE" "call it by its full path" ;;
esac
