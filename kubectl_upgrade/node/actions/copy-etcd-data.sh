#!/bin/sh
# Make a verified snapshot for a restore, and report its revision. SOURCE is `member` for this node's own data; or backup=NAME or
# file=PATH, followed by the fingerprint that was reviewed. The source is only read.
# Unusable data is not a failure, because another node may have better data. No revision is reported then.
#
# The libraries provide `snapshot`, the file to write, `member_dir`, this member's data, and `tools`, the directory with etcd's binaries.

. "${0%/*}/../lib/action.sh"
include repair-data repair-snapshot etcd-snapshot etcd-member repair repair-database repair-member require-space

copy=$UPGRADE_CP_KEEP/member-copy
member_bytes=$(($(du -skL "$member_dir" 2>/dev/null | sum_lines) * 1024))
# the exit code of replay_log if etcd rejects the data
cannot_replay=3

# unusable REASON: end the action successfully, with a warning and without a snapshot.
unusable() {
    rm -f "$snapshot"
    warn "$1"
    exit 0
}

# require_not_killed BINARY EXIT_CODE: return that code, but fail the action if it stands for a signal. A signal, such as that of
# the OOM killer, says nothing about the data.
require_not_killed() {
    [ "$2" -le 128 ] ||
        fail "$1 was killed by signal $(($2 - 128)) while it read the copy" "check this node's free memory and dmesg, then apply again"
    return "$2"
}

is_consistent() {
    output=$("$tools/etcdutl" snapshot status "$snapshot" 2>&1 </dev/null)
    require_not_killed etcdutl "$?" && database_revision "$snapshot" >/dev/null
}

# Succeed once the etcd that replays the copy, whose PID is `replaying`, answers and has a leader. Exits if that process has.
copy_answers() {
    if [ ! -e "/proc/$replaying/exe" ]; then
        wait "$replaying"
        require_not_killed etcd "$?"
        exit "$cannot_replay"
    fi
    query_member "$etcd_url/version" >/dev/null && etcd_request 10 alarm list
}

save_snapshot() {
    etcd_request "$(database_seconds 600 "$member_bytes")" snapshot save "$snapshot"
}

# In a network namespace of its own: let etcd apply the writes that are only in its write-ahead log, and take a snapshot.
replay_log() {
    ip link set lo up
    "$tools/etcd" --name "$member_name" --data-dir "$copy" --force-new-cluster --heartbeat-interval 20 --election-timeout 200 \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380 \
        --quota-backend-bytes=-1 >"$copy/log" 2>&1 </dev/null &
    replaying=$!
    # shellcheck disable=SC2016 # expanded on exit
    on_exit 'kill -KILL "$replaying" 2>/dev/null'
    etcd_bin=$tools etcd_url=http://127.0.0.1:2379 etcd_ca='' etcd_cert=''
    # etcd never becomes the leader if its log says that it is a learner, or has been removed.
    retry_for "$(database_seconds 300 "$member_bytes")" 0.2 copy_answers || exit "$cannot_replay"
    save_snapshot || fail "etcdctl snapshot save: $(last_line "$output")" "$fix_error_above"
}

# Make the snapshot from this node's member in the best way that works: ask the running member, replay a copy of its directory, or
# copy its database file, which may lack the last writes.
copy_member() {
    local error
    member_answers && save_snapshot && is_consistent && return
    [ -e "$member_dir/snap/db" ] || unusable "$member_dir has no database"
    make_empty_directory "$copy"
    # shellcheck disable=SC2016 # expanded on exit
    on_exit 'rm -rf "$copy"'
    require_free_space "$copy" $((member_bytes + $(stat -L -c %s "$member_dir/snap/db"))) "for a copy of etcd's data"
    # Through a link in the copy, etcd would change the member's own files.
    if cp -RL "$member_dir/." "$copy/member" 2>"$copy/log" && ls "$copy"/member/wal/*.wal >"$copy/log" 2>&1; then
        UPGRADE_CP_STAGE=replay unshare --net /bin/sh "$0" member
        case $? in 0) is_consistent && return ;; "$cannot_replay") ;; *) exit 1 ;; esac
    fi
    error=$(error_summary <"$copy/log")
    rm -rf "$copy"
    { cp "$member_dir/snap/db" "$snapshot" && is_consistent; } || unusable "the database in $member_dir is damaged: $error"
    warn "etcd cannot replay its write-ahead log, so this node's copy may lack the last writes: $error"
}

# copy_file PATH FINGERPRINT
copy_file() {
    # Check and copy the same file, even if somebody replaces it in between.
    { [ -f "$1" ] && exec 7<"$1" && is_protected /dev/fd/7; } || unusable "$1 is missing, or others than root can change it"
    cat <&7 >"$snapshot" || fail_to_write "$snapshot"
    [ "$(snapshot_fingerprint "$snapshot")" = "$2" ] || unusable "$1 has changed since the plan was made"
    # A copy of a member's database consists of whole pages, without a hash.
    [ $(($(stat -c %s "$snapshot") % 512)) = 0 ] || snapshot_is_intact "$snapshot" || unusable "$1 does not match its checksum"
    is_consistent || unusable "$1 is damaged: $(printf '%s\n' "$output" | error_summary)"
}

check_argument SOURCE "${1-}" "member|backup=[0-9a-f]{8}-v$version_pattern|file=(/[A-Za-z0-9._:+-]+)+"
if [ "${UPGRADE_CP_STAGE-}" = replay ]; then
    replay_log
    exit
fi
rm -f "$snapshot"
if [ "$1" = member ]; then copy_member; else copy_file "$(snapshot_path "$1")" "${2-}"; fi
flush "$snapshot" "$UPGRADE_CP_KEEP" || fail_to_write "$snapshot"
report_revision "$(database_revision "$snapshot")"
