# Installs kubeadm or the kubelet, with any package manager.

include repository-switch packages

# install_kubeadm VERSION LINE [back]
install_kubeadm() {
    local now said
    argument VERSION "$1" "$version_pattern"
    argument LINE "$2" "v1\\.$number"
    direction "${3-}"
    record_holds
    recover
    switch_repository "$2"
    now=$(installed kubeadm)
    case $now in
        "$1"-*) say "kubeadm $now is installed already" ;;
        *)
            replace_unused_kubeadm "$1"
            must_find kubeadm "$1"
            install_only "kubeadm=$revision"
            ;;
    esac
    said=$(kubeadm version -o short 2>&1)
    [ "$said" = "v$1" ] || fail "kubeadm on this node says $said, not v$1" \
        "find out which kubeadm comes first on the PATH ($(command -v kubeadm)), then apply again"
    say "kubeadm is v$1"
}

# install_kubelet VERSION [back]: and kubectl where one is installed that the same upgrade has to move.
install_kubelet() {
    local wanted now said
    argument VERSION "$1" "$version_pattern"
    direction "${2-}"
    record_holds
    recover
    wanted=
    now=$(installed kubelet)
    case $now in
        "$1"-*) say "kubelet $now is installed already" ;;
        *)
            replace_unused_kubelet "$1"
            must_find kubelet "$1"
            prove_flags "$revision"
            say "kubelet $revision knows every flag that this node gives it"
            wanted=kubelet=$revision
            ;;
    esac
    if moves "$(installed kubectl)" "$1"; then
        find_revision kubectl "$1"
        [ -z "$revision" ] || wanted="$wanted kubectl=$revision"
    fi
    # shellcheck disable=SC2086 # one, the other or both
    [ -z "$wanted" ] || install_only $wanted
    said=$(kubelet --version 2>&1)
    [ "$said" = "Kubernetes v$1" ] || fail "kubelet on this node says $said, not Kubernetes v$1" \
        "find out which kubelet comes first on the PATH ($(command -v kubelet)), then apply again"
    rm -f "$UPGRADE_CP_KEEP/stepped-back" "$UPGRADE_CP_KEEP/kubelet-$1-"*
    say "kubelet v$1 is on disk; the old one keeps running until the next restart"
}
