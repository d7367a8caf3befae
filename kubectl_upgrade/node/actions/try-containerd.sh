#!/bin/sh
# Test the downloaded containerd VERSION with this node's configuration. The running daemon does not change, except that it pulls a
# new pause image where no second daemon can start.
#
# It compares the settings as the running binary (`old`) and the downloaded one (`new`) read them. Then in_trial starts the new binary
# as a second, isolated daemon, which has to serve CRI and pull an image. The variables `daemon_*` describe the running containerd.

. "${0%/*}/../lib/action.sh"
include containerd-release containerd-compare containerd-registries containerd-trial containerd-config cri kubelet-config require-space

# refuse LINES: fail if there are any lines `PROBLEM<tab>FIX`. Each fix gets its own line, because the client cuts long ones.
refuse() {
    [ -n "$1" ] || return 0
    set -- "$(missing_format && printf '%s\n' "$1")"
    fail "containerd $version would not work like $daemon_version with $daemon_config: $(joined_column 1 '; ' "$1")" \
        "$(joined_column 2 ';\n' "$1"). Then restart containerd, and prepare or apply again. To change a cgroup driver, runtime or snapshotter, drain the node first and reboot it afterwards"
}

# joined_column NUMBER SEPARATOR LINES: join the distinct values of this tab-separated column.
joined_column() {
    printf '%s\n' "$3" | cut -f "$1" | awk -v separator="$2" '!seen[$0]++ { printf "%s%s", (NR > 1 ? separator : ""), $0 }'
}

refuse_removed_settings() {
    local host
    refuse "$(removed_settings old && removed_tls_settings)"
    for host in $(hosts_with_tls_settings unknown); do
        report_not_tried "whether http://$host works without its TLS settings, because it does not respond"
    done
}

read_new_driver() {
    new_driver=$(effective_cgroup_driver)
}

# Print the cgroup driver that follows from the configuration, for a daemon that cannot be started and asked.
configured_driver() {
    case $version:$(setting new "cri.runtimes.$(setting new cri.default_runtime_name).options.[sS]ystemdCgroup") in
        1.*) kubelet_setting cgroupDriver cgroup-driver | grep . || echo cgroupfs ;;
        *:true) echo systemd ;;
        *) echo cgroupfs ;;
    esac
}

# Start the new daemon in isolation, and set `new_driver` to its cgroup driver. Fails if it does not serve CRI.
try_start() {
    local error fix="correct the setting that the error names"
    if in_trial "$new_files$daemon_binary" new none read_new_driver; then
        return 0
    fi
    error=$cri_error
    case $version:$error in
        2.2.[01]:*mirrors*) refuse "$(hosts_file_advice "CRI does not start: $error" "plan with containerd 2.2.2 or later")" ;;
    esac
    in_trial "$daemon_binary" old none true ||
        fix="$fix; the installed containerd fails the same trial, so if it does restart with this file, remove try-containerd from the plan"
    refuse "$(problem_line "CRI does not start: $error" "$fix")"
}

# refuse_pause_image ERROR
refuse_pause_image() {
    refuse "$(problem_line "the pause image would change to $pause, which this node cannot pull: $1" \
        "set sandbox_image = \"$old_pause\", or import the new image")"
}

# Let the new daemon pull the pause image. A failure counts only if the old daemon can pull it, or if the node would lack the image.
try_pull() {
    local error
    if in_trial "$new_files$daemon_binary" new host retry_for 2 1 cri_pull "$pause"; then
        report_tried "containerd $version pulls $pause"
        return
    fi
    error=$cri_error
    if in_trial "$daemon_binary" old host cri_pull "$pause"; then
        refuse "$(problem_line "it cannot pull $pause: $error" "correct the settings of that registry")"
    elif [ "$pause" != "$old_pause" ] && ! cri_has_image "$pause"; then
        refuse_pause_image "$error"
    fi
    report_not_tried "a pull with containerd $version, because the installed version cannot pull $pause either"
}

begin_containerd_action "${1-}"
unpack_release
# Twice the size in bytes: for the staged files, and then for those of the package.
require_free_space "${daemon_binary%/*}" $(($(du -sk "$new_files" | cut -f 1) << 11)) "to install containerd"
read_both_settings
case $daemon_version:$version in 1.*:2.*) refuse_removed_settings ;; esac
refuse "$(changed_settings && changed_hosts_directories "$version")"
obstacle=$(trial_obstacle)
if [ -n "$obstacle" ]; then new_driver=$(configured_driver); else try_start; fi
refuse "$(changed_cgroup_driver "$(effective_cgroup_driver)" "$new_driver")"
old_pause=$(setting old cri.sandbox_image)
pause=$(setting new cri.sandbox_image)
ignored=$(ignored_settings)
report_tried "containerd $version keeps the registries, runtime handlers, CNI directories, snapshotter and cgroup driver ($new_driver)${ignored:+; it ignores: $ignored}"
[ "$pause" = "$old_pause" ] || report_tried "the pause image changes from $old_pause to $pause; set sandbox_image to keep it"
if [ -n "$obstacle" ]; then
    [ "$pause" = "$old_pause" ] || cri_has_image "$pause" || cri_pull "$pause" || refuse_pause_image "$cri_error"
    report_not_tried "starting containerd $version, because $obstacle would share its data with the running daemon"
else
    report_tried "containerd $version serves CRI with $daemon_config"
    try_pull
fi
rm -rf "$new_files"
