# Reinstall the previous kubelet, which fetch-packages has saved.

# include_package_family FAMILY: include its library. Returns 1 for an unknown family.
include_package_family() {
    case $1 in
        apt) include apt-sandbox ;;
        dnf) include dnf ;;
        zypper) include zypper ;;
        binary) include binary ;;
        *) return 1 ;;
    esac
    # an interrupted attempt may have left packages without their holds
    if [ "$1" != binary ]; then
        restore_holds
    fi
}

# revert_kubelet FAMILY: set `old` to the restored version. Returns 1 if no older kubelet was saved. The file `stepped-back` makes
# the next apply install the new kubelet again.
revert_kubelet() {
    if [ "$1" = binary ]; then
        old=$(binary_version kubelet "$downloads/kubelet-before")
        is_older "$old" "$(installed_version kubelet)"
    else
        old=$(cat "$UPGRADE_CP_KEEP/kubelet-before" 2>/dev/null)
        [ -e "$(kubelet_file "$old")" ] && is_older "$old" "$(installed_revision kubelet)"
    fi || return 1
    info "reverting to kubelet $old"
    echo kubelet | save_state stepped-back || exit 1
    if [ "$1" = binary ]; then
        install_binary kubelet "$old" "$downloads/kubelet-before"
        return 0
    fi
    record_holds
    install_file "$(kubelet_file "$old")"
    # now rather than on exit: an operator who sees the kubelet fail may reboot the node
    restore_holds
}
