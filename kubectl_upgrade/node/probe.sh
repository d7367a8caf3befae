#!/bin/sh
# Defines `fact`, which runs the script of one fact. This text is piped to a node's shell, followed by one line
# `fact NAME PROGRAM ARGUMENTS` for each fact; an installed bundle reads it from its file. It writes no files. Facts run one
# after the other: two at a time made API servers of small control planes unready for a moment.
set -u
# administrators install programs in /opt/bin where /usr is read-only
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin
LC_ALL=C
export PATH LC_ALL
umask 077
cd / || exit 70

# fact NAME PROGRAM ARGUMENT…: run it and print `upgrade-cp: NAME BASE64`, the last 256 KiB of its output and, in the last
# line, its exit code.
fact() {
    local name="$1" program="$2"
    shift 2
    printf 'upgrade-cp: %s ' "$name"
    {
        timeout -k 5 30 /bin/sh -c "$program" "$name" "$@" </dev/null 2>&1
        printf '\n%s' "$?"
    } | tail -c 262144 | base64 -w 0
    echo
}
