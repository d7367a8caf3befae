# Install kubeadm or the kubelet with any package manager.
# VERSION is a Kubernetes version, such as 1.35.4. The argument `back` allows downgrades, for a rollback.

include kubelet-args packages repository-switch running-kubelet-file

# Save `MODE PATH` of the kubelet's unit files for restore_unit_modes. The packages overwrite these files with mode 644, where
# hardened nodes have 600. The record of an interrupted attempt is kept.
record_unit_modes() {
    [ -e "$UPGRADE_CP_KEEP/unit-modes" ] ||
        kubelet_unit_files | xargs -r stat -L -c '%a %n' 2>/dev/null | save_state unit-modes || exit 1
}

restore_unit_modes() {
    local mode file
    while read -r mode file; do
        if [ -e "$file" ] && [ "$(stat -L -c %a "$file")" != "$mode" ]; then
            chmod "$mode" "$file" ||
                warn "cannot restore the mode $mode of $file"
        fi
    done <"$UPGRADE_CP_KEEP/unit-modes"
}

# verify_installation BINARY EXPECTED ARGUMENT…: fail unless the binary prints that version. The packages also contain the
# kubelet's unit files, which systemd has to read again.
verify_installation() {
    local binary="$1" expected="$2" found
    shift 2
    found=$("$binary" "$@" 2>&1)
    [ "$found" = "$expected" ] || fail "$binary on this node reports $found, not $expected" \
        "find out which $binary comes first on the PATH ($(command -v "$binary")), then apply again"
    [ "$(kubelet_property NeedDaemonReload 2>/dev/null)" != yes ] || systemctl daemon-reload
}

# install_kubeadm VERSION LINE [back]: switch the node's repository to the minor LINE (v1.N), and install kubeadm.
install_kubeadm() {
    check_argument VERSION "${1-}" "$version_pattern"
    check_argument LINE "${2-}" "v1\\.$number"
    set_direction "${3-}"
    record_holds
    record_unit_modes
    recover_transaction
    switch_repository "$2"
    revision=$(installed_revision kubeadm)
    case $revision in
        "$1"-*) info "kubeadm $revision is already installed" ;;
        *)
            allow_replacing_unused_kubeadm "$1"
            require_revision kubeadm "$1"
            install_only "kubeadm=$revision"
            ;;
    esac
    restore_unit_modes
    verify_installation kubeadm "v$1" version -o short
    info "kubeadm is v$1"
}

# install_kubelet VERSION [back]: install the kubelet, and kubectl too if it is a package. The kubelet is not restarted.
install_kubelet() {
    local wanted=''
    check_argument VERSION "${1-}" "$version_pattern"
    set_direction "${2-}"
    record_holds
    record_unit_modes
    restore_kubelet_file
    recover_transaction
    revision=$(installed_revision kubelet)
    case $revision in
        "$1"-*) info "kubelet $revision is already installed" ;;
        *)
            allow_replacing_unused_kubelet "$1"
            require_revision kubelet "$1"
            check_kubelet_flags "$revision"
            info "kubelet $revision accepts all of this node's flags"
            wanted=kubelet=$revision
            ;;
    esac
    if kubectl_needs_change "$1"; then
        find_revision kubectl "$1"
        [ -z "$revision" ] || wanted="$wanted kubectl=$revision"
    fi
    # shellcheck disable=SC2086 # a list of words
    case $wanted in
        kubelet=*) keeping_kubelet_file "$1" install_only $wanted ;;
        ?*) install_only $wanted ;;
    esac
    restore_unit_modes
    verify_installation kubelet "Kubernetes v$1" --version
    rm -f "$UPGRADE_CP_KEEP/stepped-back" "$UPGRADE_CP_KEEP/kubelet-$1-"*
    info "kubelet v$1 is on disk; the old one keeps running until the next restart"
}
