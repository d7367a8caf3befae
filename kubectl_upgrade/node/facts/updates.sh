#!/bin/sh
# Which updates of the operating system this node would get by the rule TAKE (`security` or `all`), as the package lists say
# that are on the node: asking every repository would take minutes.

include apt-repository updates apt-updates rpm-updates

# nothing is written but in /run; with a cache there, only the first call takes seconds
aptly() {
    local program="$1"
    shift
    "$program" -o "Dir::Cache::pkgcache=$rules/pkgcache.bin" -o Dir::Cache::srcpkgcache= "$@" </dev/null
}

ask_manager() {
    if [ "$family" = dnf ]; then
        dnf "$@"
    else
        ZYPP_READONLY_HACK=1 ZYPP_LOGFILE=/dev/null zypper --non-interactive "$@"
    fi </dev/null
}

case ${1-} in
    security | all) ;;
    *) echo "no rule for updates: ${1-}" >&2 && exit 1 ;;
esac
family=
if ! find_manager; then
    echo "manager none"
    exit 0
fi
rules=$(mktemp -d /run/upgrade-cp-updates.XXXXXX) || exit 1
trap 'rm -rf "$rules"' EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
echo "manager $family"
listed=$(updates_listed "$1")
[ -n "$listed" ] || exit 0 # there are no lists
printf '%s\n' "$listed"
found=$(updates_found "$1") || { printf '%s\n' "$found" >&2 && exit 1; }
[ -z "$found" ] || printf '%s\n' "$found" | sed '/^removes /d'
printf '%s\n' "$found" | refusals | sed 's/^/refused /'
