# The stacked etcd member on this node, and how to query it with its own etcdctl.

include common static-pod time-limits

etcd_manifest=$manifests/etcd.yaml
# The functions `etcdctl` and `query_member` connect with these variables. find_member sets the first two: the member's client URL,
# and the directory that has etcdctl. etcd-external.sh points them at an external etcd instead.
etcd_url='' etcd_bin=''
etcd_ca=$(certificates_directory)/etcd/ca.crt
etcd_cert=${etcd_ca%/*}/healthcheck-client.crt
etcd_key=${etcd_ca%/*}/healthcheck-client.key

# Print /proc/PID of every process that is called etcd and uses the node's network.
etcd_processes() {
    local pid
    for pid in $(pids_named etcd); do
        [ ! "/proc/$pid/ns/net" -ef /proc/self/ns/net ] || echo "/proc/$pid"
    done
}

# etcd_option PROCESS NAME: print the value of an option of the etcd whose directory is PROCESS (/proc/PID). For data-dir, that is
# the last of ETCD_DATA_DIR=VALUE, --data-dir=VALUE and --data-dir VALUE, so a flag overrides the environment.
etcd_option() {
    cat "$1/environ" "$1/cmdline" 2>/dev/null | tr '\0' '\n' | awk -v name="$2" '
        BEGIN { variable = "ETCD_" toupper(name); gsub(/-/, "_", variable) }
        sub("^(" variable "|--*" name ")=", "") || ($0 ~ ("^--*" name "$") && (getline) > 0) { last = $0 "\n" }
        END { printf "%s", last }
    '
}

# _etcdctl_directory PROCESS: print the directory on its container's PATH that has etcdctl, as seen from the node.
_etcdctl_directory() {
    local directory
    for directory in $(tr '\0' '\n' <"$1/environ" | sed -n 's/^PATH=//p' | tr ':' '\n' | grep -Ex '(/[A-Za-z0-9_-][A-Za-z0-9._-]*)+/?'); do
        if [ -x "$1/root$directory/etcdctl" ]; then
            echo "$1/root$directory"
            return
        fi
    done 2>/dev/null
    echo "$1/root/usr/local/bin"
}

# Find the process of kubeadm's etcd on this node. Sets `member` to its /proc/PID, `etcd_url` to its first client URL, and
# `etcd_bin` to the directory in its container that has etcdctl. Otherwise returns 1, with the reason in `why`, which is overwritten
# on success too.
# Other etcds may run on the node, and any pod can name a process etcd. We run that etcdctl as root, so the process must match the
# manifest's address and user.
find_member() {
    local process user advertised
    member=
    why="no $etcd_manifest on this node"
    [ -e "$etcd_manifest" ] || return 1
    etcd_url=$(manifest_flag etcd advertise-client-urls)
    etcd_url=${etcd_url%%,*}
    why="no --advertise-client-urls in $etcd_manifest"
    [ -n "$etcd_url" ] || return 1
    user=$(manifest_value etcd user)
    for process in $(etcd_processes); do
        advertised=$(etcd_option "$process" advertise-client-urls)
        [ "${advertised%%,*}" = "$etcd_url" ] || continue
        # Compare the real, effective and saved user ID.
        [ "$(awk '$1 == "Uid:" { print $2, $3, $4 }' "$process/status" 2>/dev/null)" = "${user:-0} ${user:-0} ${user:-0}" ] || continue
        why="two etcd processes advertise $etcd_url"
        [ -z "$member" ] || return 1
        member=$process
    done
    [ -z "$member" ] || etcd_bin=$(_etcdctl_directory "$member")
    # shellcheck disable=SC2034 # for the caller
    why="etcd is not running: no process advertises $etcd_url"
    [ -n "$member" ]
}

# etcdctl SECONDS ARGUMENT…: run etcdctl against `etcd_url`, with its errors on stdout. It is killed only shortly after its own
# timeout of SECONDS, which has the better error message.
etcdctl() {
    local seconds="$1"
    shift
    with_timeout "$((seconds + 2))" "$etcd_bin/etcdctl" --endpoints "$etcd_url" \
        --dial-timeout "$((3 * SLOWNESS))s" --command-timeout "$((seconds * SLOWNESS))s" ${etcd_ca:+--cacert "$etcd_ca"} \
        ${etcd_cert:+--cert "$etcd_cert" --key "$etcd_key"} "$@" </dev/null 2>&1
}

# etcd_curl URL [OPTION…]: print the response, or curl's error.
etcd_curl() {
    local target="$1"
    shift
    curl -q --silent --show-error --globoff --noproxy '*' \
        --connect-timeout "$((2 * SLOWNESS))" --max-time "$((4 * SLOWNESS))" ${etcd_ca:+--cacert "$etcd_ca"} \
        ${etcd_cert:+--cert "$etcd_cert" --key "$etcd_key"} "$@" --url "$target" 2>&1 </dev/null
}

# query_member URL [OPTION…]: print the response if its status is a success; else fail.
query_member() {
    local response
    response=$(etcd_curl "$@" --fail) && printf '%s\n' "$response"
}

# json_number KEY TEXT: print the number after "KEY": in compact JSON, or nothing. If a line has the key twice, the last one counts.
json_number() {
    printf '%s' "$2" | sed -n "s/.*\"$1\":\([0-9][0-9]*\).*/\1/p" | head -n 1
}

# etcd_minor VERSION: 3.6 for 3.6.8 or 3.6.8-0.
etcd_minor() {
    printf '%s\n' "$1" | cut -d . -f 1,2
}
