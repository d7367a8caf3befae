#!/bin/sh
# Back up this control plane on the node's own disk, before the upgrade to VERSION (v1.35.4): a snapshot of etcd, /etc/kubernetes,
# the certificates, keys and other files that the manifests name, and kubeadm's objects in the API. The backup stays after the run.
# A line `Not saved: …` names a part that is missing from the backup.
#
# VERSION ID takes an on-demand backup instead, which belongs to no upgrade: ID is 8 hexadecimal digits, and VERSION the current one.
# A repair takes such a backup, which is never rotated. `backups save` adds KEEP, which deletes all but the newest KEEP of the backups
# that were taken with KEEP. If KEEP is `all`, it deletes none.
# The node ends a backup that slows the live API server down (watch.sh), unless `unwatched` follows KEEP.

. "${0%/*}/../lib/action.sh"
include await-etcd etcd-external etcd-member etcd-snapshot etcd-tools image-files on-demand-backups repair-member saved-objects
include named-files require-space uploads watch

# Everything written here holds Secrets.
umask 077
margin=$((64 * 1024 * 1024))
tools_mount=$UPGRADE_CP_KEEP/etcd-image

# Has this run saved a complete backup before, whose checksums still match?
is_saved() {
    [ -e "$backup/SHA256SUMS" ] && (cd "$backup" && sha256sum --check --strict --quiet SHA256SUMS)
}

# With `keep`, rotate the backups. For that of an upgrade or a repair, print its checksums instead.
finish() {
    if [ -n "$keep" ]; then
        delete_older_backups "$backup" "$keep"
        return 0
    fi
    sed 's/^/sha256 /' "$backup/SHA256SUMS"
    info "$backup holds every Secret of the cluster; it is kept until you delete it"
}

# A failed attempt removes its files; those that a reboot leaves behind are removed by the next attempt.
clean_up() {
    rm -rf "$partial"
    if [ -d "$tools_mount" ] && find_image_mounter; then
        release_images
    fi
}

# Create $partial, in which the backup is written before it gets its final name, $backup. Only root may read it, also meanwhile.
make_directory() {
    { (umask 022 && mkdir -p "${backups%/*}") && mkdir -p "$backups"; } ||
        fail "cannot create $backups" "check whether its disk is full or read-only, then apply again"
    [ "$(stat -c '%u %a' "$backups")" = "0 700" ] ||
        fail "$backups must be owned by root and have mode 0700" "correct its owner and mode, then apply again"
    rm -rf "$partial"
    mkdir "$partial" || fail "cannot create $partial" "check whether its disk is full or read-only, then apply again"
    if [ -n "$id" ]; then
        mark_on_demand "$partial" "$keep"
    elif uses_uploads; then
        # `rollback` then asks for the downloads directory.
        : >"$partial/.uploads" || fail_to_write "$partial"
    fi
}

report_older_backups() {
    local mib
    mib=$(find "$backups" -mindepth 1 -maxdepth 1 ! -path "$backup" ! -path "$partial" -exec du -sk {} + |
        awk '{ sum += $1 } END { if (NR) print int((sum + 1023) / 1024) }')
    if [ -n "$mib" ]; then
        info "older backups in $backups occupy $mib MiB; \`kubectl upgrade-cp backups\` shows which of them a rollback needs"
    fi
}

# Set `status` as await_member does; or set `why` and return 1 if this node has no way to take a snapshot.
connect_to_external_etcd() {
    local attempts=0
    until find_external_member "$manifests/kube-apiserver.yaml"; do
        # After a reboot, the network or a member on this node may start later than the action.
        attempts=$((attempts + 1))
        [ "$attempts" -le "$((10 * SLOWNESS))" ] || return 1
        [ "$attempts" -gt 1 ] || info "waiting for etcd: $why"
        sleep 3
    done
    find_etcd_tools "$tools_mount" || return 1
    status=$(etcdctl 8 endpoint status -w json) || fail_unless_forbidden "endpoint status" "$status"
}

# fail_unless_forbidden COMMAND OUTPUT: a snapshot that an external etcd will never allow must not prevent the upgrade, so that case
# sets `why` and returns 1. Other errors may be temporary, and fail the action.
fail_unless_forbidden() {
    why="etcdctl $1: $(last_line "$2")"
    if etcd_is_external; then
        case $2 in *"permission denied"* | *"user name"* | *Unimplemented*) return 1 ;; esac
    fi
    fail "$why" "check that etcd at $etcd_url is healthy, then apply again"
}

# Fail unless there is space for twice the size of the database, because kubeadm and the trial copy etcd's data too. Only the backup
# itself counts against the kubelet's eviction threshold. `status` has etcd's endpoint status.
require_backup_space() {
    local size needed free prune="after an abort, \`kubectl upgrade-cp backups prune\` deletes older backups"
    if [ -n "$id" ]; then
        prune="\`kubectl upgrade-cp backups prune NAME\` deletes an older backup"
    fi
    size=$(json_number dbSize "$status")
    [ -n "$size" ] || fail "etcd did not report its size: $status" "check that etcd is healthy, then apply again"
    needed=$((2 * size + margin + $(du -sk --exclude=/etc/kubernetes/tmp /etc/kubernetes | cut -f 1) * 1024))
    free=$(($(free_kib "$backups") * 1024))
    [ "$free" -ge "$needed" ] || fail "a backup needs $((needed / 1048576)) MiB in $backups, $((free / 1048576)) are free" \
        "free up space there, then apply again; $prune"
    has_free_space "$backups" $((needed - size)) "for a backup" || fail "$why" "free up space there, then apply again; $prune"
}

# Fail if etcd has no leader, is corrupt, or is empty. A backup that replaces older ones must have the cluster's current data.
require_sound_member() {
    local kept="so the existing backups were kept" diagnose="find the cause: kubectl upgrade-cp plan --repair -o FILE"
    if etcd_is_external; then
        diagnose="check the members of the external etcd, then apply again"
    fi
    case $status in
        *"etcdserver: no leader"*) fail "etcd at $etcd_url has no leader, $kept" "$diagnose" ;;
        *alarm:CORRUPT* | *"alarm: CORRUPT"*) fail "etcd has the alarm CORRUPT, $kept" "$diagnose" ;;
    esac
    member_is_empty
    case $? in
        0) fail "etcd at $etcd_url has lost the cluster's data, $kept" "$diagnose" ;;
        2) fail "cannot read from etcd at $etcd_url, $kept: $why" "$diagnose" ;;
    esac
}

# Take and verify the snapshot. Returns 1 and sets `why` if an external etcd forbids that.
# The backup includes the binary that restores the snapshot: when etcd is down, its image may be gone and the registry unreachable.
# It is always named etcdutl, so that the same commands restore every backup.
save_snapshot() {
    local output etcdutl expected revision keys
    if [ -n "$keep" ]; then
        require_sound_member
    fi
    require_backup_space
    # The time limit is generous: etcdctl notices a member that dies, and a large database takes long.
    output=$(etcdctl 3000 snapshot save "$partial/etcd.db") || fail_unless_forbidden "snapshot save" "$output" || return 1
    if ! etcdutl=$(find_etcdutl "$etcd_bin"); then
        snapshot_is_intact "$partial/etcd.db" || fail "the snapshot does not match its checksum" "apply again to take a new snapshot"
        warn "etcd's image has no binary that restores a snapshot, so the backup has none. The snapshot's checksum is correct." \
            "To restore it, you need etcdutl from a release of etcd"
        return 0
    fi
    output=$("$etcdutl" snapshot status "$partial/etcd.db" -w json </dev/null 2>&1) ||
        fail "${etcdutl##*/} snapshot status: $(printf '%s\n' "$output" | error_summary)" \
            "apply again to take a new snapshot; if that fails too, this member's database is damaged"
    expected=$(json_number revision "$status") revision=$(json_number revision "$output") keys=$(json_number totalKey "$output")
    if [ "${revision:-0}" -lt "${expected:-1}" ] || [ "${keys:-0}" -eq 0 ]; then
        fail "the snapshot is empty or older than etcd's revision $expected: $output" "apply again to take a new snapshot"
    fi
    cp "$etcdutl" "$partial/etcdutl" || fail_to_write "$partial"
    info "snapshot of etcd: hash $(json_number hash "$output"), revision $revision, $keys keys, $(stat -c %s "$partial/etcd.db") bytes"
}

# Save /etc/kubernetes, the kubelet's files that kubeadm changes, and kubeadm's objects in the API. kubeadm's own backups in tmp may
# be large, and are left out.
save_files() {
    local pki file
    set -- etc/kubernetes
    pki=$(readlink -f "$(certificates_directory)")
    case $pki in /etc/kubernetes/* | '') ;; *) set -- "$@" "${pki#/}" ;; esac
    for file in config.yaml instance-config.yaml kubeadm-flags.env pki; do
        if [ -e "/var/lib/kubelet/$file" ]; then
            set -- "$@" "var/lib/kubelet/$file"
        fi
    done
    if [ -n "$id" ]; then
        # No rollback uses this backup, so do not wait for an API server that is down.
        save_objects "$partial/objects" 1 || report_not_saved "a separate copy of kubeadm's ConfigMaps and add-ons: $why"
    else
        save_objects "$partial/objects" ||
            report_not_saved "kubeadm's ConfigMaps and add-ons: $why. A rollback needs them from at least one control plane"
    fi
    # Without its directories, whose mode 0700 a restore would give to /, /var and /var/lib.
    [ ! -s "$partial/objects/$objects_file" ] || set -- "$@" --directory "$partial/objects" "./$objects_file"
    tar --create --file "$partial/kubernetes.tar" --directory / --numeric-owner --exclude=etc/kubernetes/tmp \
        --exclude='.upgrade-cp-new-*' "$@" || fail "cannot archive $*" "$fix_error_above"
    rm -r "$partial/objects"
    # tar saves a symbolic link, not the files behind it.
    for file in "$manifests/etcd.yaml" "$manifests/kube-apiserver.yaml" "$pki/ca.crt"; do
        if [ ! -e "$file" ] || tar --list --file "$partial/kubernetes.tar" "${file#/}" >/dev/null 2>&1; then
            continue
        fi
        why="because a directory in its path is a symbolic link"
        # Only a rollback depends on these files.
        [ -n "$id" ] ||
            fail "${file#/} is not in the backup, $why" \
                "replace the link by the directory or a bind mount, or remove backup-etcd from the plan"
        report_not_saved "$file, $why"
    done
}

# Give the complete backup its final name.
commit_backup() {
    (cd "$partial" && sums=$(sha256sum -- *) && echo "$sums" >SHA256SUMS && chmod 600 ./* &&
        { [ ! -e etcdutl ] || chmod 700 etcdutl; } && flush ./* &&
        rm -rf "$backup" && commit_file "$partial" "$backup") || fail_to_write "$backup"
}

# Write the whole backup. The script runs itself again for this, with UPGRADE_CP_STAGE=save and in its own namespaces. That process
# may be killed at any time.
save_backup() {
    etcd_is_external || await_member
    make_directory
    if [ -z "$id" ]; then
        report_older_backups
    fi
    if { etcd_is_external && ! connect_to_external_etcd; } || ! save_snapshot; then
        [ -z "$keep" ] || fail "cannot take a snapshot of the external etcd: $why" \
            "see \`kubectl upgrade-cp explain guides/rollback/external-etcd\`, then apply again"
        rm -f "${partial:?}"/*
        report_not_saved "a snapshot of the external etcd: $why. Take one yourself"
    fi
    save_files
    archive_named_files "$partial/kubernetes.tar"
    if etcd_is_external; then
        info "the backup does not include the external etcd's own configuration, member certificates and CA key"
    fi
    commit_backup
}

check_argument VERSION "${1-}" "v$version_pattern"
check_argument RUN "${UPGRADE_CP_KEEP##*/keep-}" '[0-9a-f]{4,32}'
id=${2-} keep=${3-}
if [ "$#" -ge 2 ]; then
    check_argument ID "$id" '[0-9a-f]{8}'
fi
if [ "$#" -ge 3 ]; then
    check_argument KEEP "$keep" '[1-9][0-9]?|all'
    retry_with='run the command again'
fi
if [ "$#" -ge 4 ]; then
    check_argument OPTION "$4" unwatched
fi
backup=$backups/${id:-$short_run_id}-$1
partial=$backup.partial

if [ "${UPGRADE_CP_STAGE-}" = save ]; then
    save_backup
    exit 0
fi
if [ -n "$keep" ] && [ -d "$backups" ]; then
    delete_interrupted_backups "$backups"
fi
if is_saved; then
    info "already saved and verified: $backup"
    finish
    exit 0
fi
if etcd_is_external && [ ! -e "$manifests/kube-apiserver.yaml" ]; then
    fail "this node has neither $etcd_manifest nor an API server" "restore its manifests, or remove the node from this step"
fi
trap clean_up EXIT
if [ "${4-}" = unwatched ]; then
    run_isolated env UPGRADE_CP_STAGE=save /bin/sh "$0" "$@" || exit
else
    run_watched 0 0 '' env UPGRADE_CP_STAGE=save /bin/sh "$0" "$@" || exit
fi
info "saved: $backup"
finish
