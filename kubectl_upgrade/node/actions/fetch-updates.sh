#!/bin/sh
# Download updates of the operating system for install-updates; TAKE is `security` or `all`. Nothing is installed. Prints the
# lines of list_updates. Refuses updates that remove a package, change Kubernetes, or change the container runtime's minor.

. "${0%/*}/../lib/action.sh"
include system-packages kernels packages updates require-space

refuse_unsafe_updates() {
    local refused fix="install them by hand on this node, or put these packages on hold, then apply again"
    refused=$(printf '%s\n' "$updates" | unsafe_updates)
    if printf '%s\n' "$refused" | grep -q '^containerd'; then
        fix="$fix; to install containerd, plan again with --containerd VERSION"
    fi
    [ -z "$refused" ] || fail "updates that cannot be installed unattended: $(printf '%s' "$refused" | tr '\n' ';')" "$fix"
}

read_update_arguments "$@"
include_system_manager
recover_transaction
if [ -e "$record" ]; then
    info "these updates are already downloaded:"
    cat "$record"
    exit 0
fi
# the record for another TAKE
rm -f "$UPGRADE_CP_KEEP"/updates-*
require_free_space "$UPGRADE_CP_KEEP" $((64 << 20)) "to download package lists"
refresh_lists "$1"
updates=$(list_updates "$1") || fail "$family cannot list the updates" "$fix_package_error"
refuse_unsafe_updates
if printf '%s\n' "$updates" | grep -q '^update '; then
    if printf '%s\n' "$updates" | grep -Eq '^update (linux-image-[^ ]*|kernel|kernel-core|kernel-default) '; then
        require_free_space /boot "$(kernel_bytes)" "for a new kernel"
    fi
    download_updates
    refuse_unsafe_updates
fi
printf '%s\n' "$updates" | sed '/^$/d' | save_state "${record##*/}" || exit 1
cat "$record"
info "$(grep -c '^update ' "$record") updates are downloaded"
