# The snapshot that the operator has chosen for a restore.

# snapshot_path SOURCE: SOURCE is backup=NAME or file=PATH.
snapshot_path() {
    case $1 in backup=*) echo "/var/backups/upgrade-cp/${1#*=}/etcd.db" ;; *) echo "${1#*=}" ;; esac
}

# snapshot_fingerprint FILE: identify a snapshot without reading all of it. It ends with the hash of its content.
snapshot_fingerprint() {
    echo "sha256:$({ head -c 8192 "$1" && tail -c 32 "$1"; } | sha256sum | cut -d ' ' -f 1)"
}

# is_protected FILE: can only root change it? Whoever writes the snapshot controls the cluster.
is_protected() {
    [ -n "$(find -H "$1" -maxdepth 0 -type f -user 0 ! -perm /022)" ]
}
