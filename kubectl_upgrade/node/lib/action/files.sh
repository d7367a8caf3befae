# Write files so that a crash leaves either the old or the new content.

fix_disk_space="free up disk space on this node, then apply again"

fail_to_write() {
    fail "cannot write $1" "$fix_disk_space"
}

# make_empty_directory PATH: create the directory, and delete any previous content.
make_empty_directory() {
    { rm -rf "$1" && mkdir -p "$1"; } || fail_to_write "$1"
}

# flush PATH…: write these files and directories to disk. Without -d, the sync of uutils flushes every file system, which etcd
# would have to wait for.
flush() {
    sync -d "$@"
}

# commit_file NEW PATH: rename NEW to PATH, and write both to disk.
commit_file() {
    flush "$1" && mv -T "$1" "$2" && flush "${2%/*}"
}

# save_state NAME: write stdin to a file in this run's directory.
save_state() {
    local file="$UPGRADE_CP_KEEP/$1"
    { cat >"$file.new" && commit_file "$file.new" "$file"; } || fail_to_write "$file"
}

# replace_file FILE COMMAND…: replace the file with the output of the command, which reads the old content from stdin. The file
# keeps its owner, mode and SELinux context, and a symlink to it stays a symlink.
replace_file() {
    local file new
    file=$(readlink -f "$1")
    new=$file.upgrade-cp # apt, dnf and zypper ignore this suffix
    shift
    cp --preserve=all "$file" "$new" && "$@" <"$file" >"$new" && commit_file "$new" "$file" && return
    rm -f "$new"
    fail "cannot rewrite $file" "$fix_disk_space"
}
