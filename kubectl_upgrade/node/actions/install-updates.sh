#!/bin/sh
# Install the updates of the operating system that fetch-updates has brought for TAKE, and nothing else. Needs no network.

lib=${0%/*}/../lib
. "$lib/action.sh"
include system-packages etcd-quorum

all_installed() {
    say "all of $(grep -c '^update ' "$record") updates are installed"
    exit 0
}

argument TAKE "$1" 'security|all'
record=$UPGRADE_CP_KEEP/updates-$1
[ -e "$record" ] || fail "no updates were fetched for this run" "make a new plan: fetch-updates comes before this step"
recover
left=$(not_installed <"$record")
[ -n "$left" ] || all_installed
use_lists "$1"
found=$(updates_found "$1") || fail "$family does not say what it would update" "$read_manager"
others=$(printf '%s\n' "$found" | awk -v list="$record" '
    BEGIN { while ((getline line <list) > 0) { split(line, part, " "); fetched[part[2], part[4]] } }
    NF && $1 != "held" && !(($2, $4) in fetched) { printf "%s ", $2 }')
[ -z "$others" ] || fail "this would also change packages that were not fetched: $others" \
    "see who has changed packages on this node since, then make a new plan"
# an update may restart the container runtime, and etcd with it
quorum_holds || refuse_for_quorum "install updates"
say "installing $(printf '%s\n' "$left" | wc -l) updates"
install_updates "$left"
left=$(not_installed <"$record" | cut -d ' ' -f 2 | tr '\n' ' ')
[ -n "$left" ] || all_installed
say "all updates are installed but for these, which somebody has put on hold since they were fetched: $left"
