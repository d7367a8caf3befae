# Ask an etcd member whether it is healthy, without writing to it.
#
# With --enable-v2, which kubespray sets up to v2.30, etcd 3.5 appends a v2 record to its WAL for each request to /health. etcd 3.6
# panics when it replays such a record.

include common etcd-member

# etcd_health URL [CURL_OPTION…]: print what the member would answer at /health, or curl's error. With --fail, the exit code
# tells whether it is healthy.
etcd_health() {
    local url="$1" response
    shift
    # Only a member with --enable-v2 answers this with "leaderInfo". Any other can safely be asked at /health. 28 is curl's timeout.
    response=$(etcd_curl "$url/v2/stats/self")
    case $?:$response in
        28:*)
            # Do not wait for a second timeout.
            printf '%s\n' "$response"
            return 28
            ;;
        0:*'"leaderInfo"'*) ;;
        *)
            etcd_curl "$url/health" "$@"
            return
            ;;
    esac
    response=$(_v3_problem "$url" | tr -d '\\"' | one_line 200)
    if [ -n "$response" ]; then
        printf '{"health":"false","reason":"%s"}\n' "$response"
        return 1
    fi
    echo '{"health":"true","reason":""}'
}

# _v3_problem URL: print why the member is unhealthy, or nothing if it has a leader and no alarm, and serves a linearizable read.
_v3_problem() {
    local response
    response=$(etcd_curl "$1/v3/maintenance/status" --data '{}')
    case $response in
        *'"errors":['*)
            response=${response#*'"errors":['}
            printf '%s\n' "${response%%]*}"
            ;;
        *'"header"'*)
            # The key is `health`. A member that requires a user refuses the read only after the leader has confirmed it.
            response=$(etcd_curl "$1/v3/kv/range" --data '{"key":"aGVhbHRo"}')
            case $response in *'"header"'* | *'user name is empty'*) ;; *) printf 'a read has failed: %s\n' "$response" ;; esac
            ;;
        *) _problem_in_metrics "$1" ;;
    esac
}

# _problem_in_metrics URL: print an error unless the member's metrics show that it has a leader. This is for a member whose gateway
# to the v3 API is turned off, or refuses the client certificate. The metrics do not show alarms.
_problem_in_metrics() {
    etcd_curl "$1/metrics" | awk '
        /^curl: / { error = $0 }
        $1 == "etcd_server_has_leader" { leader = $2 }
        END { if (leader != 1) print (error ? error : "RAFT NO LEADER") }
    '
}
