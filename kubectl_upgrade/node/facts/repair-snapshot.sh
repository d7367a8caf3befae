# The snapshot SOURCE (backup=NAME or file=PATH): its revision, members, size and age. Prints nothing if this node does not have it.

include common repair-database repair-snapshot

file=$(snapshot_path "${1-}")
[ -e "$file" ] || exit 0
is_protected "$file" || die "$file must be a file that root owns and nobody else can write: chown root $file; chmod 600 $file"
read_database "$file" || die "$file is not an etcd snapshot, or it is truncated or compressed"
echo "bytes $(stat -L -c %s "$file")"
echo "written $(last_write "$file")"
echo "fingerprint $(snapshot_fingerprint "$file")"
