# Whether etcd can open this member's data: `intact yes`, or `damaged ERROR`. Fails if that cannot be determined.
# The etcd of the manifest's image starts on a temporary copy, in a private network and without the manifest's flags, so that only the
# data can make it fail. For intact data, also prints its member list and its hash.
# Time limit: 600 s.

include repair-member image-files common etcd-member static-pod time-limits

# Restart in new network and mount namespaces. A fact is passed to `sh -c` and has no file, so it runs its own command line again.
if [ -z "${UPGRADE_CP_STAGE-}" ]; then
    UPGRADE_CP_STAGE=unshared xargs -0 -a "/proc/$$/cmdline" unshare --net --mount --propagation slave
    exit
fi

peer=http://127.0.0.1:2380 metrics=http://127.0.0.1:2381 pid=''
etcd_ca='' etcd_cert=''

clean_up() {
    if [ -n "$pid" ]; then
        kill -KILL "$pid" && wait "$pid"
    fi
    if umount "$work/image"; then
        release_images
    fi
    rm -rf --one-file-system "$work"
} 2>/dev/null

file_times() {
    stat -L -c '%n %s %y' "$member_dir/snap/db" "$member_dir"/wal/*.wal
}

# Copy the member's data to $work/copy. Returns 1 and sets `error` if that fails, or if etcd wrote to the files meanwhile, because
# such a copy could look damaged.
copy_unchanged() {
    local before
    before=$(file_times)
    rm -rf "$work/copy" && mkdir "$work/copy" && error=$(cp -RL --reflink=auto "$member_dir" "$work/copy/member" 2>&1) || return 1
    error="etcd keeps changing its files"
    [ "$before" = "$(file_times)" ]
}

# Has etcd exited, or is its count of applied proposals the same as in the previous call, which saved it in `applied`? Without
# quorum, etcd serves no clients. It serves its peers and its metrics once it has read every key and its write-ahead log.
has_applied_log_or_exited() {
    local before="$applied"
    [ -e "/proc/$pid/exe" ] || return 0
    applied=$(query_member "$metrics/metrics" | grep '^etcd_server_proposals_applied_total ') && [ "$applied" = "$before" ]
}

# opens DIRECTORY: start etcd with this data directory, and wait until it has read the data. If it exits instead, set `code` to
# its exit code and return 1.
opens() {
    local applied=''
    "$binary" --data-dir "$1" --unsafe-no-fsync --quota-backend-bytes -1 --listen-peer-urls "$peer" --listen-metrics-urls "$metrics" \
        --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 >"$work/log" 2>&1 </dev/null &
    pid=$!
    retry_for 300 0.7 has_applied_log_or_exited || die "etcd has not opened a copy within 300 s"
    [ ! -e "/proc/$pid/exe" ] || return 0
    wait "$pid"
    code=$? pid=''
    return 1
}

read_etcd_manifest || die "$etcd_manifest does not specify etcd's name, peer URL and data directory"
echo 1000 >/proc/self/oom_score_adj
ip link set lo up || exit 1
# Only a power cut leaves a copy behind.
find /var/lib -maxdepth 1 -name 'upgrade-cp-etcd-copy.*' -mmin +60 -exec rm -rf --one-file-system {} +
needed=$(($(du -skL "$member_dir" | cut -f 1) + 262144))
[ "$(free_kib /var/lib)" -ge "$needed" ] || die "a copy needs $((needed / 1024)) MiB of free space in /var/lib"
work=$(mktemp -d /var/lib/upgrade-cp-etcd-copy.XXXXXX) || exit 1
on_exit clean_up
image=$(manifest_image etcd)
find_image_mounter || die "cannot read the image $image: $unmountable"
error=$(mkdir "$work/image" && mount_image "$image" "$work/image" 2>&1) || die "cannot mount $image: $(last_line "$error")"
binary=$work/image$(binary_directory "$work/image" etcd)/etcd

if ! { copy_unchanged || copy_unchanged || copy_unchanged; }; then
    case $error in *"error reading"*"Input/output error"*) echo "damaged $(last_line "$error")" && exit ;; esac
    die "cannot copy $member_dir: $(last_line "$error")"
fi
if opens "$work/copy"; then
    peers=$(query_member "$peer/members") || die "etcd has opened a copy, but does not answer"
    printf 'intact yes\npeers %s\n' "$peers"
    if hash=$(query_member "$peer/members/hashkv" --max-time 120 --request GET --data '{}'); then
        printf 'hash %s\n' "$hash"
    fi
    exit
fi
error=$({ grep -aE -m 1 '^(panic|fatal error): |^[{]"level":"(panic|fatal)"' "$work/log" || cat "$work/log"; } |
    error_summary | sed "s,$work/copy/member,$member_dir,g")
# etcd exits with 1 after an error, and with 2 after a panic. Anything else is a signal, such as that of the OOM killer.
if [ "$code" -gt 2 ] || echo "$error" |
    grep -Eiq '(out of|allocate) memory|no space|too many open|downgrade|(storage|cluster|schema) version|not supported|v2store'; then
    die "etcd exited with $code on a copy, for another reason than damage: $error"
fi
opens "$work/empty" || die "the etcd of $image does not even start without data: $(error_summary <"$work/log")"
printf 'damaged %s\n' "$error"
