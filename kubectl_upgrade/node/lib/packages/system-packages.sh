# The operating system's package manager, for the actions that update it. apt-system.sh and rpm-system.sh define:
#   refresh_lists TAKE     download the package lists to the run's directory; list_updates reads them from then on
#   use_lists TAKE         use the lists that were downloaded before
#   download_updates       download the packages in `updates` to the run's directory; may add their dependencies to it
#   install_updates LINES  install these lines of list_updates without a network
#   has_update NAME NEW    is this version installed, or a newer one?
# TAKE is `security` or `all`.

include packages updates

# read_update_arguments TAKE [except-containerd]: set `record` to the file that lists these updates once they are downloaded.
read_update_arguments() {
    check_argument TAKE "${1-}" 'security|all'
    if [ -n "${2-}" ]; then
        check_argument EXCEPTION "$2" except-containerd
        manage_containerd_separately
    fi
    # shellcheck disable=SC2034 # for the caller
    record=$UPGRADE_CP_KEEP/updates-$1${2:+-$2}
}

# Set `family` to the operating system's package manager, and include the libraries that define the functions above for it.
include_system_manager() {
    find_manager || fail "this node's operating system has no package manager" "make a plan without --os-updates"
    case $family in
        apt) include apt-system ;;
        dnf) include dnf rpm-system ;;
        zypper) include zypper rpm-system ;;
    esac
}
