# Read the cluster's objects in only one trial. That trial reports what it has read and how, and the client passes this proof on.
# The trial of another control plane node starts the new etcd on its own member's data, and compares. If anything differs or is
# unknown, it reads all objects too. `trial_dir` is the trial's directory (trial-stages.sh).

include etcd-member pod-root static-pod tagged-lines trial-components trial-data

# A proof is READER:REVISION:COMPACTED_REVISION:HASH:SECONDS. READER comes from _reader_hash, HASH is etcd's hash of the data
# between the two revisions, and SECONDS is how long that trial took.
# shellcheck disable=SC2034 # the action validates its argument with it
proof_pattern='[0-9a-f]{16}(:[0-9]{1,19}){4}'

# Print a hash of what decides whether the API server can read an object: its binary, flags and encryption keys. etcd's
# version counts because it hashes the data, and config_maps_hash because the trial that reads also checks the ConfigMaps. Returns 1 with
# a KMS plugin, which is a different process on each node.
_reader_hash() {
    local server="$trial_dir/kube-apiserver" encryption keys='' binary
    encryption=$(manifest_flag kube-apiserver encryption-provider-config "$server/manifest")
    if [ -n "$encryption" ]; then
        { keys=$(cat "$server/root$encryption") && ! printf '%s' "$keys" | grep -qw kms; } || return 1
    fi
    binary=$(cksum <"$server/image$(cat "$server/binaries")/kube-apiserver") || return 1
    {
        printf '%s\n' "$binary" "$keys"
        cat "$trial_dir/etcd/image-name"
        grep '^word ' "$server/pod" | grep -Ev '^word --(advertise-address|bind-address|etcd-servers)='
        cut -s -d - -f 2 "$trial_dir/settings"
    } | sha256sum | cut -c 1-16
}

# _data_hash REVISION: print COMPACTED_REVISION:HASH. The hash covers all keys and values between the two revisions.
_data_hash() {
    local answer hash compacted
    answer=$(trial_etcdctl --command-timeout "$((60 * SLOWNESS))s" endpoint hashkv --rev "$1" -w json) || return 1
    hash=$(json_number hash "$answer") compacted=$(json_number compact_revision "$answer")
    [ -n "$hash" ] && echo "${compacted:-0}:$hash"
}

# describe_copy REVISION: print a proof without its seconds, or nothing. Call it before the API server can compact the copy.
describe_copy() {
    local reader data
    { reader=$(_reader_hash) && data=$(_data_hash "$1"); } 2>/dev/null && echo "$reader:$1:$data"
}

# was_read_elsewhere PROOF: has another trial read the same objects in the same way? If not, say why.
was_read_elsewhere() {
    local reader revision compacted hash own
    IFS=: read -r reader revision compacted hash _ <<END
$1
END
    if [ "$(_reader_hash 2>/dev/null)" != "$reader" ]; then
        info "reading all objects on this node too: its API server's binary or settings are not those of the previous trial"
    elif ! own=$(_data_hash "$revision" 2>/dev/null) || [ "${own%:*}" != "$compacted" ]; then
        info "reading all objects on this node too: its copy cannot be compared at revision $revision, for example after a compaction"
    elif [ "${own#*:}" != "$hash" ]; then
        warn "etcd's data on this node differs from another member's at revision $revision, so one of them may be damaged." \
            "The trial reads all objects of both"
    else
        return 0
    fi
    return 1
}
