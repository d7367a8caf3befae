# The logs of systemd units and static pods, as lines of the form `TIME TEXT`. TIME is in seconds since 1970, or in RFC 3339.

include component-processes error-logs

# unit_property UNIT NAME: print a property of a systemd unit, with times in UTC.
unit_property() {
    TZ=UTC systemctl show "$1" --property="$2" --value </dev/null 2>/dev/null
}

# unit_started UNIT: print when its main process was last started, or 0.
unit_started() {
    date -d "$(unit_property "$1" ExecMainStartTimestamp | grep '[0-9]' || echo @0)" +%s 2>/dev/null || echo 0
}

# unit_log UNIT: print its log since its last start, because the errors of an earlier process may have been fixed. If systemd has
# restarted it, the 15 s before are included. systemd's routine messages are omitted. journalctl prints `TIME HOST NAME[PID]: TEXT`,
# from which awk removes the second and third field.
unit_log() {
    local since
    since=$(unit_started "$1")
    case $(unit_property "$1" NRestarts) in '' | 0) ;; *) since=$((since - 15)) ;; esac
    timeout "$((5 * SLOWNESS))" journalctl --unit="$1" --boot --lines=2000 --output=short-unix --no-pager </dev/null 2>/dev/null |
        grep -aEv -e ' systemd\[1]: (St(art|op)|Failed to start)' \
            -e ' systemd\[1]: [^ ]+ (Scheduled|Consumed|Deactivated|Failed with|Main process|Start request|Unit process)' \
            -e ' systemd\[1]: [^ ]+ (Found left|This usually|usually)' |
        awk -v since="$since" '/^[0-9]/ && $1 + 0 >= since + 0 { sub(/ [^ ]+ [^ ]+/, ""); print }'
}

# container_log FILE: print the end of a container's log, whose lines are `TIME STREAM F|P TEXT`. It takes 5000 lines, because Go
# prints every goroutine after some errors.
container_log() {
    tail -n 5000 "$1" 2>/dev/null | cut -d ' ' -f 1,4-
}

# Keep the last lines on stdin that can be errors: no informational messages, stack traces, or indented text such as a list of flags.
# The kubelet quotes the spec of a container that fails to start, which is so long that the reason after it would be cut off.
possible_errors() {
    grep -aEv -e '^[^ ]+ ?($|[[:space:]]{2}|I[0-9]{4} |Trace\[|[{]"level":"(info|debug)"|time="[^"]*" level=(info|debug))' \
        -e '^[^ ]+ ?(Flag --.* deprecated|goroutine |created by |[^ ]+\(.*\)$)' -e '^[^ ]+ [-0-9:. ]*\[(INFO|DEBUG)]' |
        tail -n 30 | omit_records | sed 's/&Container[{].*[}]/(not shown)/' | cut -c 1-1200
}
