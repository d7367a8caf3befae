#!/bin/sh
# Make a verified snapshot for a restore, and report its revision. SOURCE is `member` for this node's own data; or backup=NAME or
# file=PATH, followed by the fingerprint that was reviewed. The source is only read.
# Unusable data is not a failure, because another node may have better data. No revision is reported then.

. "${0%/*}/../lib/action.sh"
include repair-data repair-snapshot etcd-snapshot

copy=$UPGRADE_CP_KEEP/member-copy

unusable() {
    rm -f "$snapshot"
    warn "$1"
    exit 0
}

is_consistent() {
    output=$(timeout 1800 "$tools/etcdutl" snapshot status "$snapshot" 2>&1 </dev/null) && database_revision "$snapshot" >/dev/null
}

copy_answers() {
    [ -e "/proc/$replaying/exe" ] || exit 1
    etcd_request 1 alarm list
}

# In a network namespace of its own: let etcd apply the writes that are only in its write-ahead log, and take a snapshot.
replay_log() {
    ip link set lo up
    "$tools/etcd" --name "$member_name" --data-dir "$copy" --force-new-cluster --heartbeat-interval 20 --election-timeout 200 \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380 \
        >"$copy/log" 2>&1 </dev/null &
    replaying=$!
    # shellcheck disable=SC2016 # expanded on exit
    on_exit 'kill -KILL "$replaying" 2>/dev/null'
    etcd_bin=$tools etcd_url=http://127.0.0.1:2379 etcd_ca='' etcd_cert=''
    retry_for 300 0.2 copy_answers && etcd_request 3000 snapshot save "$snapshot"
}

copy_member() {
    local error
    member_answers && etcd_request 3000 snapshot save "$snapshot" && is_consistent && return
    [ -e "$member_dir/snap/db" ] || unusable "$member_dir has no database"
    make_empty_directory "$copy"
    # shellcheck disable=SC2016 # expanded on exit
    on_exit 'rm -rf "$copy"'
    require_free_space "$copy" $(($(du -sk "$member_dir" | cut -f 1) * 1024 + $(stat -c %s "$member_dir/snap/db"))) "for a copy of etcd's data"
    cp -a "$member_dir/." "$copy/member" 2>"$copy/log" && ls "$copy"/member/wal/*.wal >"$copy/log" 2>&1 &&
        UPGRADE_CP_STAGE=replay unshare --net /bin/sh "$0" member && is_consistent && return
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
