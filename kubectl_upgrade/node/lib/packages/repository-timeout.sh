# Tell a repository that does not respond from a node that is slow. For apt and curl, only the wait for the network is limited,
# and not the time that they need to start, to verify signatures or to parse an index.

include common time-limits

# how long a connection may be idle
idle_seconds=20

# timed_out STARTED OUTPUT: did apt, dnf, zypper or curl give up waiting? STARTED is from seconds_since_boot. They report a name
# server that does not respond like one that refuses at once, so the message alone is not enough.
timed_out() {
    [ $(($(seconds_since_boot) - $1)) -ge $((idle_seconds / 4)) ] &&
        printf '%s\n' "$2" | grep -Eiq 'timed out|timeout|Connection failed|failure resolving|resolve (host|proxy)'
}
