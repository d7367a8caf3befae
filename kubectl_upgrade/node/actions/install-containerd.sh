#!/bin/sh
# Replace containerd with the downloaded VERSION while the kubelet is stopped. The new files are tested in place before their
# package is installed, so going back is a rename, and does not need the old package, which repositories may no longer have.
#
# `guard` is the directory that tracks the old files, so that systemd restores them if this action dies (containerd-guard.sh).
# `new_files` has the unpacked release, and `package` is its name, or empty for a tarball (containerd-release.sh). The variables
# `daemon_*` describe the running containerd (containerd-service.sh).

. "${0%/*}/../lib/action.sh"
include before-stop containerd-package exchange containerd-guard reboot-needed containerd-config containerd-release
include containerd-service cri etcd-quorum exchange-undo suspension

exchange=$guard

# Stage the new files beside those that they replace, with the same owner, mode and SELinux context.
stage_files() {
    local file
    find "$new_files" -type f | while IFS= read -r file; do
        if [ -f "${file#"$new_files"}" ]; then
            cp --attributes-only --preserve=all "${file#"$new_files"}" "$file" || exit
            touch "$file" || exit
        fi
    done || fail_to_write "$new_files"
    prepare_exchange "$new_files"
}

# Save the old files in an archive, for a fault that shows only after the reboot, when repositories may no longer have the old
# package.
keep_old_files() {
    local saved=/var/backups/upgrade-cp-containerd.tar
    [ "$old_version" != "$version" ] || return 0
    if ! { mkdir -p "${saved%/*}" &&
        sed -n 's,^replaced /,,p' "$exchange/files" | tar --create --file "$saved.new" --directory / --files-from - &&
        commit_file "$saved.new" "$saved"; }; then
        rm -f "$saved.new"
        warn "the files of containerd $old_version could not be saved in $saved"
    fi
}

# Pull the pause image with the old daemon, or fail unless the node has it. `pulls` is set if the pull has worked, because the new
# daemon is only required to do what the old one can.
fetch_pause_image() {
    pulls=yes
    cri_pull "$pause" && return
    pulls=
    cri_has_image "$pause" ||
        fail "this node lacks the pause image $pause, and cannot pull it" "import it, or set sandbox_image, then apply again"
}

# Record what the old daemon can do: set `images` to the IDs of its images, and `runs_sandboxes` if it can run a pod sandbox.
take_baseline() {
    images=$(cri_image_ids)
    runs_sandboxes=yes
    cri_runs_sandbox "$(effective_cgroup_driver)" && return
    runs_sandboxes=
    report_not_tried "a pod sandbox with containerd $version, because the test also fails with $old_version: $cri_error"
}

# Restart containerd. If it does not work, print why and return 1.
restart_and_verify() {
    local since code
    since=$(date +%s)
    cri_error="containerd.service failed"
    restart_containerd >&2
    code=$?
    if [ "$code" = 124 ]; then
        cri_error="the restart of containerd.service timed out"
    fi
    if [ "$code" != 0 ] || ! retry_for 60 0.5 cri_is_ready; then
        echo "CRI did not start: $(journalctl --unit=containerd --since="@$since" --output=cat | startup_error | grep . || echo "$cri_error")"
    elif ! find_containerd || [ "$daemon_version" != "$version" ]; then
        echo "containerd.service runs version $daemon_version"
    elif [ -n "$images" ] && ! cri_image_ids | grep -Fxq "$images"; then
        echo "it does not find the node's images"
    elif [ -n "$pulls" ] && ! retry_for 20 2 cri_pull "$pause"; then
        echo "it cannot pull $pause: $cri_error"
    elif [ -n "$runs_sandboxes" ] && ! cri_runs_sandbox "$(effective_cgroup_driver)"; then
        echo "it cannot run a pod sandbox: $cri_error"
    else
        return 0
    fi
    return 1
}

# revert_and_fail WHY
revert_and_fail() {
    { restore_and_remove_guard && retry_for 60 0.5 cri_is_ready && find_containerd; } ||
        fail "containerd $version failed ($1), and the previous one has not recovered" \
            "read journalctl -u containerd on this node, and reboot it"
    fail "containerd $version failed, so this node went back to $daemon_version: $1" \
        "read journalctl -u containerd on this node; fix the cause and apply again, or run abort"
}

# Install the package, and undo its changes to the configuration file. A package replaces one that is unmodified or missing, and the
# config.toml in Docker's package disables CRI. The restore point, which is the set of files that the guard would restore, is first
# moved to the node's own configuration and the new binaries, which have passed their test.
install_package_and_keep_config() {
    local config how=added
    config=$(readlink -m "$daemon_config")
    [ ! -e "$config" ] || how=replaced
    { mkdir -p "${config%/*}" && sed -i 's/^added /replaced /' "$guard/files" &&
        echo "$how $config" >>"$guard/files" && set_restore_point; } ||
        fail_to_write "$guard"
    if ! install_package; then
        restore_and_remove_guard
        exit 1
    fi
    if [ "$how" = added ]; then
        rm -f "$config"
    elif ! cmp -s "$(saved_path "$config")" "$config"; then
        mv -T "$(saved_path "$config")" "$config"
    fi
    exchanged_paths | while IFS= read -r path; do [ ! -e "$path" ] || flush "$path"; done
    sync_directories "$guard"
    if ! problem=$(restart_and_verify); then
        restore_and_remove_guard
        fail "containerd $version worked until its package was installed: $problem" \
            "read journalctl -u containerd on this node, then apply again"
    fi
    keep_current_files
}

# Revert an interrupted attempt, unless systemd has finished that.
if take_over_suspension containerd || [ -e "$guard" ]; then
    restore_and_remove_guard || fail "an interrupted attempt cannot be reverted" "$fix_error_above"
fi
begin_containerd_action "${1-}"
old_version=$daemon_version
unpack_release
read_both_settings
pause=$(setting new cri.sandbox_image)
fetch_pause_image
[ -z "$package" ] || use_package_manager
stage_files
keep_old_files
if ! { service_quorum_holds && before_etcd_stops; }; then
    remove_exchange "$guard"
    fail_for_quorum "replace containerd"
fi
if ! { start_guard && systemctl stop kubelet; }; then
    restore_and_remove_guard
    fail "cannot start resume-upgrade-cp-containerd.service and stop the kubelet" "$fix_error_above"
fi
take_baseline
info "replacing containerd $old_version with $version"
{ set_restore_point && exchange_files; } || revert_and_fail "its files could not be put in place"
problem=$(restart_and_verify) || revert_and_fail "$problem"
: >"$containerd_replaced"
: | save_state containerd/installing || exit 1
keep_current_files
[ -z "$package" ] || install_package_and_keep_config
restore_and_remove_guard || fail "cannot start the kubelet" "read journalctl -u kubelet on this node, then apply again"
rm -rf "$new_files" "$release/installing"
echo "update ${package:-containerd} $old_version $version"
