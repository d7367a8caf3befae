#!/bin/sh
# Install the updates of the operating system that fetch-updates has downloaded for TAKE, and nothing else. Needs no network.

. "${0%/*}/../lib/action.sh"
include system-packages etcd-quorum packages updates

# Print the recorded updates that are not installed yet.
pending_updates() {
    local word name old new
    while read -r word name old new; do
        if [ "$word" = update ] && ! has_update "$name" "$new"; then
            echo "$word $name $old $new"
        fi
    done <"$record"
}

all_installed() {
    info "all $(grep -c '^update ' "$record") updates are installed"
    exit 0
}

read_update_arguments "$@"
include_system_manager
[ -e "$record" ] || fail "no updates were fetched for this run" "make a new plan: fetch-updates comes before this step"
recover_transaction
left=$(pending_updates)
[ -n "$left" ] || all_installed
use_lists "$1"
updates=$(list_updates "$1") || fail "$family cannot list the updates" "$fix_package_error"
# Find packages that would change although they were not fetched. Both lists have lines `update NAME OLD_VERSION NEW_VERSION`.
others=$(printf '%s\n' "$updates" | awk -v list="$record" '
    BEGIN { while ((getline line <list) > 0) { split(line, part, " "); fetched[part[2], part[4]] } }
    NF && $1 != "held" && !(($2, $4) in fetched) { printf "%s ", $2 }')
[ -z "$others" ] || fail "this would also change packages that were not fetched: $others" \
    "find out who has changed packages on this node since the download, then make a new plan"
# An update may restart an etcd service, or the container runtime and a stacked member with it.
{ quorum_holds && service_quorum_holds; } || fail_for_quorum "install updates"
info "installing $(printf '%s\n' "$left" | wc -l) updates"
install_updates "$left"
left=$(pending_updates | cut -d ' ' -f 2 | tr '\n' ' ')
[ -n "$left" ] || all_installed
# an update may be missing only because of a hold: a package manager can exit with 0 without installing it
for name in $left; do
    if printf '%s\n' "$updates" | grep -q "^update $name " || ! printf '%s\n' "$updates" | grep -q '^held '; then
        fail "$family did not install the update of $name" "read its output in $manager_output on this node, then make a new plan"
    fi
done
info "all updates are installed except these, which were put on hold after the download: $left"
