# Let systemd resume what an action has suspended, if that action fails, is killed or reboots the node.
#
# An action calls begin_suspension before it stops, pauses or hides something, and end_suspension once it has resumed that itself. In
# between, the unit resume-upgrade-cp-NAME waits for the action to exit, and then runs the function that resumes it. The suspension's
# directory has its own links to the action's libraries, because the bundle is removed at the end of a run, and these files:
#   open        BOOT PID START of the action that is responsible, and then its run's directory
#   resume.sh   what the unit runs
# The unit's name does not start like those of actions, so that `systemctl stop 'upgrade-cp-*'` leaves it running.

include exchange-undo files

_system_units=/etc/systemd/system
_enabled_units=$_system_units/multi-user.target.wants

# suspension_directory NAME: print the path of that suspension's directory.
suspension_directory() {
    echo "/var/lib/upgrade-cp/resume-$1"
}

# begin_suspension NAME FUNCTION [early]: install and start the unit that calls FUNCTION if this action exits without calling
# end_suspension. Returns 1 unless the unit is on disk and running. The unit repeats FUNCTION until it succeeds. FUNCTION can use
# the libraries included so far, but no variable of the action. With `early`, a booting node first calls FUNCTION with that
# argument, before containerd and the kubelet start.
begin_suspension() {
    if take_over_suspension "$1"; then
        return 0
    elif _has_resume_unit "$1"; then
        return 1 # that unit is still needed
    elif ! _install_resume_unit "$@"; then
        end_suspension "$1"
        return 1
    fi
}

# take_over_suspension NAME: make this action responsible for what an earlier one has suspended. Returns 1 if there is nothing.
take_over_suspension() {
    _has_resume_unit "$1" || return 1
    if grep -Fxq "$(_this_action)" "$(suspension_directory "$1")/open"; then
        return 0
    fi
    # The restart interrupts a unit that has begun its work, unless that has just finished.
    _claim_suspension "$1" && systemctl restart "resume-upgrade-cp-$1.service" </dev/null 2>/dev/null && _has_resume_unit "$1"
}

# end_suspension NAME: remove and stop the unit, without calling its function. Does nothing if there is no such suspension.
end_suspension() {
    [ -e "$(suspension_directory "$1")" ] || return 0
    _remove_resume_unit "$1"
    systemctl stop "resume-upgrade-cp-$1.service" </dev/null 2>/dev/null
    return 0
}

# Print `BOOT PID START` of this action, which identifies its process even across reboots.
_this_action() {
    echo "$(cat /proc/sys/kernel/random/boot_id) $$ $(process_start $$)"
}

# _claim_suspension NAME: write the file `open`, which makes this action the one that the unit waits for.
_claim_suspension() {
    local claim
    claim=$(suspension_directory "$1")/open
    printf '%s\n' "$(_this_action)" "$UPGRADE_CP_KEEP" >"$claim.new" && commit_file "$claim.new" "$claim"
}

# _has_resume_unit NAME: is the unit completely installed? The link that enables it is created last, and removed first. A unit
# whose directory somebody has deleted does not count, because it can resume nothing.
_has_resume_unit() {
    [ -h "$_enabled_units/resume-upgrade-cp-$1.service" ] && [ -e "$(suspension_directory "$1")/open" ]
}

# _install_resume_unit NAME FUNCTION [early]: write the suspension's directory and its unit, then enable and start the unit.
# `included` lists the libraries that are loaded (include.sh). systemd loads a new unit on demand, so this needs no daemon-reload.
_install_resume_unit() {
    local unit="resume-upgrade-cp-$1.service" directory libraries
    directory=$(suspension_directory "$1")
    # shellcheck disable=SC2086 # a list of words
    libraries=$(printf '%s.sh ' include action $included)
    _remove_resume_unit "$1"
    mkdir -p "$directory" "$_enabled_units" || return
    # shellcheck disable=SC2086 # a list of words
    (cd "$lib" && { ln $libraries "$directory" 2>/dev/null || cp $libraries "$directory"; }) || return
    cat >"$directory/resume.sh" <<SCRIPT || return
lib=$directory
export UPGRADE_CP_KEEP="\$(sed -n 2p "\$lib/open")"
[ -d "\$UPGRADE_CP_KEEP" ] || UPGRADE_CP_KEEP=\$lib # the run has ended
. "\$lib/action.sh"
include$included
"\$@"
SCRIPT
    cat >"$_system_units/$unit" <<UNIT || return
# Written by kubectl upgrade-cp. This unit removes itself.
[Unit]
Description=Resume what an interrupted action of kubectl upgrade-cp has suspended ($1)
StartLimitIntervalSec=0
${3:+Before=containerd.service kubelet.service}
[Service]
Environment=PATH=$PATH LC_ALL=C
${3:+ExecStartPre=/bin/sh $directory/resume.sh _if_abandoned $1 $2 $3}
ExecStart=/bin/sh $directory/resume.sh _resume_when_abandoned $1 $2
IgnoreSIGPIPE=no
Restart=on-failure
RestartForceExitStatus=SIGTERM
RestartSec=1
UNIT
    flush "$directory"/* "${directory%/*}" "$_system_units/$unit" && _claim_suspension "$1" &&
        ln -s "$_system_units/$unit" "$_enabled_units/" && flush "$_system_units" "$_enabled_units" &&
        systemctl restart "$unit" </dev/null
}

# _remove_resume_unit NAME: disable the unit, and delete its files. /etc and /var may be different file systems, so without the
# flush a power cut could leave an enabled unit without its script.
_remove_resume_unit() {
    if rm "$_enabled_units/resume-upgrade-cp-$1.service" 2>/dev/null; then flush "$_enabled_units"; fi
    rm -f "$_system_units/resume-upgrade-cp-$1.service"
    rm -rf "$(suspension_directory "$1")"
}

# _is_abandoned NAME: has the responsible action exited? That does not count during a shutdown, because the node is about to stop
# everything.
_is_abandoned() {
    ! owner_is_running "$(suspension_directory "$1")" && [ "$(systemctl is-system-running 2>&1 </dev/null)" != stopping ]
}

# _if_abandoned NAME FUNCTION ARGUMENT: the unit's ExecStartPre. Call the function once if the action has already exited.
_if_abandoned() {
    if _is_abandoned "$1"; then "$2" "$3"; fi
}

# _resume_when_abandoned NAME FUNCTION: the unit's main process. Wait for the action to exit, call the function, and remove the
# unit. If the function fails, return 1, so that systemd starts the unit again.
_resume_when_abandoned() {
    until _is_abandoned "$1"; do sleep 1; done
    info "the action has ended without resuming what it had suspended"
    if ! ("$2"); then
        sleep 10 # RestartSec is short, because this unit may be killed together with the action
        return 1
    fi
    _remove_resume_unit "$1"
}
