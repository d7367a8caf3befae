# Share expensive results between the facts of one probe. A fact is a script that only reads a node, and a probe runs several of them in
# one call. probe.sh creates the directory PROBE_CACHE in /run, and removes it when it exits. Actions have no cache, because they change
# the node.

# cached KEY COMMAND…: run the command, unless it has already succeeded under this key in this probe; then repeat its stdout. The
# command must not set variables for the caller. If the cache cannot be written, the command runs every time.
cached() {
    local cache_file="${PROBE_CACHE-}/$1" cache_text cache_status
    shift
    if [ -z "${PROBE_CACHE-}" ]; then
        "$@"
    elif [ -e "$cache_file.complete" ]; then
        while IFS= read -r cache_text; do printf '%s\n' "$cache_text"; done <"$cache_file"
    else
        cache_text=$("$@")
        cache_status=$?
        print_lines "$cache_text"
        # with set -C, only the first of concurrent callers writes
        [ "$cache_status" != 0 ] || (set -C && print_lines "$cache_text" >"$cache_file" && : >"$cache_file.complete") 2>/dev/null
        return "$cache_status"
    fi
}

# print_lines TEXT: print it with a final newline, or nothing if it is empty.
print_lines() {
    [ -z "$1" ] || printf '%s\n' "$1"
}
