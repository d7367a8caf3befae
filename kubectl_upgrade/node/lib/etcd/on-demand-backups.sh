# The retention of on-demand backups. Their directories have a file `.on-demand`, which contains `rotated` if later backups may
# replace them. No other backup is deleted here. A node runs one action at a time, so none of them is being written or read.

# mark_on_demand DIRECTORY KEEP: KEEP is empty for a backup that stays until the operator deletes it.
mark_on_demand() {
    { echo "${2:+rotated}" >"$1/.on-demand" && flush "$1/.on-demand" "$1"; } || fail_to_write "$1"
}

# _rotated_backups PARENT: print the directories of the backups that may be replaced, the newest first. A backup that the operator
# has renamed is left out.
_rotated_backups() {
    local name
    # sed takes the directory's name from a line such as `1767225600.5 1a2b3c4d-v1.34.3/.on-demand`. The name may end with .partial.
    find "$1" -mindepth 2 -maxdepth 2 -name .on-demand -printf '%T@ %P\n' | sort -rn |
        sed -En "s#^[^ ]+ ([0-9a-f]{8}-v$version_pattern(\\.partial)?)/\\.on-demand\$#\\1#p" |
        while read -r name; do
            if grep -qx rotated "$1/$name/.on-demand"; then
                echo "$1/$name"
            fi
        done
}

# _delete_backup DIRECTORY: the checksums go first and the mark last, so that the next backup finishes an interrupted deletion.
_delete_backup() {
    { rm -f "$1/SHA256SUMS" && flush "$1" && rm -rf "${1:?}"/* && rm -rf "$1"; } ||
        fail "cannot delete $1" "check whether its disk is read-only, then run the command again"
    info "deleted: $1"
}

# delete_interrupted_backups PARENT: delete those of them that were not completely written, or not completely deleted.
delete_interrupted_backups() {
    local directory
    for directory in $(_rotated_backups "$1"); do
        if [ "${directory%.partial}" != "$directory" ] || [ ! -e "$directory/SHA256SUMS" ]; then _delete_backup "$directory"; fi
    done
}

# delete_older_backups NEW KEEP: leave KEEP backups, which is a number or `all`. NEW is one of them, even if the clock was set back.
delete_older_backups() {
    local directory
    [ "$2" != all ] || return 0
    for directory in $(_rotated_backups "${1%/*}" | grep -Fxv "$1" | tail -n "+$2"); do
        _delete_backup "$directory"
    done
}
