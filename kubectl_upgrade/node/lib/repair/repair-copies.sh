# The copies that repairs have left on this node. They contain Secrets or keys. The file `revision` beside some of them is no copy:
# later restores need it.

include repair-member kubelet-config

# _copies_in DIRECTORY TYPE PATTERN NAME: print `NAME PATH` for each entry of this type (f or d) whose name matches PATTERN, an
# extended regular expression. NAME may refer to its groups.
_copies_in() {
    find "$1/" -mindepth 1 -maxdepth 1 -type "$2" ! -name '*[!A-Za-z0-9.-]*' 2>/dev/null | sed -En "s,^.*/$3\$,$4 &,p"
}

# Print `NAME PATH` for each copy. Those that one step of a repair has saved have the same name. For example:
#   repair-etcd-20260102T030405 /var/lib/etcd/member.before-repair-20260102T030405
repair_copies() {
    local data_dir member_dir peer_url member_name directory
    if read_etcd_manifest 2>/dev/null; then
        _copies_in "$data_dir" d 'member\.before-repair-([0-9]{8}T[0-9]{6})' 'repair-etcd-\1'
    fi
    _copies_in /var/backups/upgrade-cp-repair f '([0-9a-f]{8})-certificates\.tar(\.new)?' 'repair-certificates-\1'
    for directory in /etc/kubernetes "$(kubelet_flag cert-dir || echo /var/lib/kubelet/pki)"; do
        _copies_in "$directory" f 'kubelet(\.conf|-client-current\.pem)\.before-repair-([0-9-]{19})' 'repair-kubelet-\2'
    done
}

# Might the old data be all that etcd has? A repair that was interrupted continues with it.
needs_old_etcd_data() {
    local data_dir member_dir peer_url member_name
    read_etcd_manifest
    [ -e "$kubelet_hold" ] || [ ! -d "$data_dir/member" ]
}
