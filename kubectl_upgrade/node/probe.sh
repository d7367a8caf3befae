#!/bin/sh
# Defines `fact`, which runs the script of one fact. This text is piped to a node's shell, followed by one line
# `fact NAME SCRIPT ARGUMENT…` for each fact; an installed bundle sources it instead. It leaves no files. Facts run one at a
# time: two at once made the API servers of small control planes unready for a moment.
set -u
# /opt/bin is for systems with a read-only /usr
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
LC_ALL=C
export PATH LC_ALL
umask 077
cd / || exit 70

include common time-limits
measure_slowness

# see probe-cache.sh; facts also work without it
probe_cache=
# shellcheck disable=SC2016 # expanded on exit
on_exit '[ -z "$probe_cache" ] || rm -rf "$probe_cache"'
# the client may disconnect at any time
trap 'exit 141' PIPE
probe_cache=$(mktemp -d /run/upgrade-cp-probe.XXXXXX 2>/dev/null)

# fact NAME SCRIPT ARGUMENT…: print `upgrade-cp: NAME BASE64`, with the last 256 KiB of the script's output and a last line with
# its exit code. The environment is that of actions (helper.sh): a check must not pass because of a proxy that only logins have.
# A fact may take 30 s, or what its script declares in a comment (`fact_seconds` in __init__.py), times the slowness.
fact() {
    local name="$1" script="$2" seconds=30 code
    shift 2
    case $script in *'# Time limit: '*) seconds=$(printf '%s\n' "$script" | sed -n 's/^# Time limit: \([0-9]*\) s\.$/\1/p') ;; esac
    track_slowness
    report_slowness
    seconds=$((${seconds:-30} * SLOWNESS))
    printf 'upgrade-cp: %s ' "$name"
    {
        # The exit code goes around the pipe, because a process that the script has left behind may still write to it.
        code=$({
            {
                env -i PATH="$PATH" LC_ALL=C HOME=/root SLOWNESS="$SLOWNESS" PROBE_CACHE="$probe_cache" \
                    timeout -k "$((5 * SLOWNESS))" "$seconds" /bin/sh -c "$script" "$name" "$@" </dev/null 2>&1 3>&- 4>&-
                echo "$?" >&3
            } | tail -c 262144 >&4
        } 3>&1)
        [ "$code" != 124 ] || echo "the script for the fact $name did not finish within $seconds s"
        [ -n "$code" ] || echo "the shell that ran the fact $name was killed"
        printf '\n%s' "${code:-137}"
    } 4>&1 | base64 -w 0
    echo
}
