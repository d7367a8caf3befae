#!/bin/sh
# Install the updates of the operating system that fetch-updates has downloaded for TAKE, and nothing else. Needs no network.
# TAKE selects the updates: `security` or `all`. A second argument, `except-containerd`, leaves out containerd.

. "${0%/*}/../lib/action.sh"
include system-packages etcd-quorum packages updates

# Print the lines `update NAME OLD_VERSION NEW_VERSION` of the file $record whose new version is not installed yet.
pending_updates() {
    local word name old new
    while read -r word name old new; do
        if [ "$word" = update ] && ! has_update "$name" "$new"; then
            echo "$word $name $old $new"
        fi
    done <"$record"
}

# Report success, and exit the action.
all_installed() {
    info "all $(grep -c '^update ' "$record") updates are installed"
    exit 0
}

# Sets `record` to the file in which fetch-updates has listed the downloaded updates.
read_update_arguments "$@"
# Sets `family` to the package manager: apt, dnf or zypper.
include_system_manager
[ -e "$record" ] || fail "no updates were fetched for this run" "make a new plan: fetch-updates comes before this step"
recover_transaction
left=$(pending_updates)
[ -n "$left" ] || all_installed
# Ask the package manager what it would update now, from the package lists that fetch-updates has downloaded. Besides the `update`
# lines, it prints `held NAME OLD_VERSION NEW_VERSION` for each update that a hold or version lock prevents.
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
# A package manager can exit with 0 without installing an update. That is accepted only if a hold explains it: the package was no
# longer listed as an `update`, and there is a `held` line. That line may name another package, which this one depends on.
for name in $left; do
    if printf '%s\n' "$updates" | grep -q "^update $name " || ! printf '%s\n' "$updates" | grep -q '^held '; then
        fail "$family did not install the update of $name" "read its output in $manager_output on this node, then make a new plan"
    fi
done
info "all updates are installed except these, which were put on hold after the download: $left"
