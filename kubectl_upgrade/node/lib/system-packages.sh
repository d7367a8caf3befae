# The package manager of the operating system, for the actions of updates. A file such as
# apt-system.sh gives:
#   refresh_lists TAKE     fetch the package lists into the run's folder; updates_found reads them from then on
#   use_lists TAKE         read those that were fetched before
#   download_updates       fetch the updates in `found`, also into the run's folder; may add lines to it
#   install_updates LINES  install these lines of updates_found without a network
#   has_update NAME NEW    is this version installed, or a newer one?

include package-manager container-runtime updates apt-updates rpm-updates

find_manager || fail "this node's operating system has no package manager" "make a plan without --os-updates"
case $family in
    apt)
        include apt apt-world apt-system
        ;;
    dnf)
        include rpm dnf rpm-system
        ;;
    zypper)
        include rpm zypper rpm-system
        ;;
esac

# Print the lines of the updates on stdin that are not installed yet.
not_installed() {
    local word name old new
    while read -r word name old new; do
        [ "$word" != update ] || has_update "$name" "$new" || echo "$word $name $old $new"
    done
}
