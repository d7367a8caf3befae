# etcd's ports, and whether they accept connections.

include common static-pod

# listen_urls KIND: print the URLs in etcd's --listen-KIND-urls.
listen_urls() {
    manifest_flag etcd "listen-$1-urls" | tr ',' '\n' | grep -E '^https?://'
}

# can_connect HOST:PORT: succeed if a TCP connection is established, which curl shows by a connect time above zero. Otherwise `why`
# has the error. The server need not answer, because etcd 3.5 does not until it has quorum.
can_connect() {
    local output
    output=$(curl -q --silent --show-error --globoff --noproxy '*' --max-time "$((3 * SLOWNESS))" --output /dev/null \
        --write-out '\n%{time_connect}' --url "http://$1/version" 2>&1 </dev/null)
    # shellcheck disable=SC2034 # for the caller
    why=$(printf '%s\n' "$output" | sed -n '1 s/^curl: ([0-9]*) //p')
    last_line "$output" | grep -Eqx '[0-9.]*[1-9][0-9.]*'
}
