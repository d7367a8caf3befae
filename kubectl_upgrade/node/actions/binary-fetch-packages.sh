#!/bin/sh
# Download kubeadm, kubelet and kubectl VERSION (1.35.4) of the minor LINE (v1.35), and save a copy of the installed
# kubelet. The installed binaries do not change. The last argument is `back` in a rollback.

. "${0%/*}/../lib/action.sh"
include binary binary-paths kubelet-flags require-space

# fetch_missing NAME VERSION: download the binary, and check that there is space to install it. Returns 1 if it is
# installed already.
fetch_missing() {
    local file
    require_replaceable "$1"
    if [ "$(installed_version "$1")" = "$2" ]; then
        info "$1 $2 is already installed"
        return 1
    fi
    require_binary "$1" "$2"
    file=$(readlink -f "$(binary_path "$1")")
    require_free_space "${file%/*}" "$(stat -c %s "$downloads/$1")" "to install $1 $2"
}

# restart-kubelet restores this copy if the new kubelet fails.
save_installed_kubelet() {
    local copy="$downloads/kubelet-before"
    [ "$(binary_version kubelet "$copy")" != "$(installed_version kubelet)" ] || return 0
    if ! { cp "$(kubelet_binary)" "$copy.new" && commit_file "$copy.new" "$copy"; }; then
        rm -f "$copy.new"
        info "cannot save a copy of the installed kubelet, so it cannot be restored if the new one fails"
    fi
}

check_argument VERSION "$1" "$version_pattern"
check_argument LINE "$2" "v1\\.$number"
record_direction "${3-}"

if fetch_missing kubeadm "$1"; then
    # pull-images looks for it there
    ln -f "$downloads/kubeadm" "$UPGRADE_CP_KEEP/kubeadm" || fail_to_write "$UPGRADE_CP_KEEP/kubeadm"
fi
if fetch_missing kubelet "$1"; then
    # kubeadm has yet to remove obsolete flags from its own file
    kubelet_accepts_flags "$downloads/kubelet" /var/lib/kubelet/kubeadm-flags.env || fail_for_kubelet_flags "$1" "$?"
    save_installed_kubelet
fi
fetch_kubectl "$1" "${3-}"
info "the binaries of $1 are on this node"
