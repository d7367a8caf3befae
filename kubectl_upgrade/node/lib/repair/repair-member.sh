# What a repair needs to know about this node's etcd member, whether or not it is running.

include etcd-member repair-database error-logs component-processes common static-pod

# While this drop-in exists, the kubelet does not start, and so neither does etcd.
kubelet_hold=/etc/systemd/system/kubelet.service.d/99-upgrade-cp-repair.conf

# Set `data_dir` to etcd's data directory on the node, `member_dir` to the directory in it that has the data, and `peer_url` and
# `member_name`. Returns 1 if the manifest lacks one of them.
# shellcheck disable=SC2034 # for the caller
read_etcd_manifest() {
    peer_url=$(manifest_flag etcd initial-advertise-peer-urls)
    member_name=$(manifest_flag etcd name)
    data_dir=$(host_path etcd "$(manifest_flag etcd data-dir)")
    member_dir=$data_dir/member
    # An earlier repair was interrupted between renaming the old data and the new data.
    if [ -e "$kubelet_hold" ] && [ ! -e "$member_dir" ]; then
        member_dir=$(printf '%s\n' "$data_dir"/member.before-repair-* | tail -n 1)
    fi
    [ -n "$data_dir" ] && [ -n "$peer_url" ] && [ -n "$member_name" ]
}

# Print the flags and variables with which etcd would not use new data in its data directory, or would leave its cluster.
unsupported_settings() {
    { manifest_value etcd word && manifest_environment etcd; } |
        grep -Ei '^(--?|ETCD_)(wal.dir|config.file|force.new.cluster)' | grep -v '=false$' | sed 's/=.*//'
}

# etcd_request SECONDS ARGUMENT…: run etcdctl, and set `output`.
etcd_request() {
    output=$(etcdctl "$@")
}

# Set `status` to the member's own status, which needs no quorum. A member that was started without quorum may not answer at all.
# On failure, `why` has the reason.
# shellcheck disable=SC2034 # `why` is for the caller
member_answers() {
    find_member || return 1
    if ! status=$(etcdctl 3 endpoint status -w json); then
        why="etcd does not answer: $(last_line "$status")"
        return 1
    fi
}

# Succeed if the member has quorum; call member_answers first. It lists the alarms, into `alarms`, because that request goes through
# Raft, and unlike a read or a write it works during any alarm. On failure, `why` has the reason.
# shellcheck disable=SC2034 # `why` is for the caller
member_has_quorum() {
    why="etcd has no leader"
    [ -n "$(json_number leader "$status")" ] || return 1
    if ! alarms=$(etcdctl 5 alarm list -w json); then
        why="etcd has no quorum: $(last_line "$alarms")"
        return 1
    fi
}

# Print the key below which the API server stores its objects.
registry_prefix() {
    local prefix
    prefix=$(manifest_flag kube-apiserver etcd-prefix | sed 's,^/*,,; s,/*$,,')
    echo "/${prefix:-registry}"
}

# Has this member started without its data, and founded a new cluster? kubeadm creates both of these objects, and an
# operator may have deleted one of them. If the member does not answer, sets `why` and returns 2.
# shellcheck disable=SC2034 # `why` is for the caller
member_is_empty() {
    local key output
    for key in configmaps/kube-system/kubeadm-config clusterrolebindings/kubeadm:kubelet-bootstrap; do
        if ! etcd_request 4 get --consistency s --count-only -w fields "$(registry_prefix)/$key"; then
            why=$(last_line "$output")
            return 2
        fi
        echo "$output" | grep -qx '"Count" : 0' || return 1
    done
}

# Print `member ID IS_LEARNER PEER_URL NAME` for each member, as read_database does. This needs quorum. etcdctl prints `ID, STATUS,
# NAME, PEER_URLS, CLIENT_URLS, IS_LEARNER`.
list_members() {
    local output
    output=$(etcdctl 6 member list) || return 1
    printf '%s\n' "$output" |
        awk -F ', ' 'NF == 6 && $1 ~ /^[0-9a-f]+$/ { sub(/,.*/, "", $4); print "member", $1, $6, $4, ($3 == "" ? "-" : $3) }'
}

# connection_state URL [CURL_OPTION…]: print `listening` if a TCP connection to this peer URL succeeds, whatever happens after that.
# Otherwise print `refused`, `silent` after a timeout, or nothing after any other error.
connection_state() {
    local url="$1" output code=0
    shift
    output=$(etcd_curl "$url/version" "$@" --output /dev/null --write-out '\n%{time_connect}') || code=$?
    # The last line is the time that it took to connect. Some versions of curl, such as 7.88, leave it at zero if the TLS handshake
    # fails, so the exit codes of errors that can only follow a connection count too.
    case $code:$(last_line "$output") in
        *:*[1-9]* | 35:* | 5[12568]:* | 60:* | 77:*) echo listening ;;
        7:*) echo refused ;;
        28:*) echo silent ;;
    esac
}

# Read the output of list_members or read_database, and print the peer URLs at which something listens.
listening_peers() (
    while read -r kind _ _ url _; do
        case $kind:$url in member:http://* | member:https://*) ;; *) continue ;; esac
        if [ "$(connection_state "$url" --max-time "$((2 * SLOWNESS))")" = listening ]; then echo "$url"; fi &
    done
    wait
)

# last_error COMPONENT: print the fatal line of its newest log.
last_error() {
    local log
    log=$(container_logs "$1" -size +0 | tail -n 1)
    if [ -n "$log" ]; then
        tail -n 300 "$log" | cut -d ' ' -f 4- | error_summary
    fi
}

# Like fatal_line, without the time and stack trace of etcd's JSON. etcd reports a wrong setting as a warning, and then exits.
error_summary() {
    sed '/^{"level":"info"/d; $!{ /^{"level":"warn"/d; }' | fatal_line | sed 's/^{"level".*"msg"://; s/,"stacktrace".*//' | cut -c 1-300
}
