# Determine the state of the systemd unit that runs an action. The unit's record is a directory, in which helper.sh writes the file
# `start`, with a line `boot-id ID`, before it starts the unit, and the file `exit`, which begins with the exit code, when the action
# ends.

# unit_state RECORD UNIT: print `absent` (never started), `running`, `exited N` or `interrupted` (ended without an exit code, or by a
# reboot). Returns 69 if systemd does not answer.
unit_state() {
    local boot_id line this_boot active exit_code
    if [ ! -e "$1/start" ]; then
        echo absent
        return
    fi
    # a unit of an earlier boot is not running, even if another one has its name now
    this_boot=
    read -r boot_id </proc/sys/kernel/random/boot_id
    while read -r line; do [ "$line" != "boot-id $boot_id" ] || this_boot=yes; done <"$1/start"
    if [ ! -e "$1/exit" ] && [ -n "$this_boot" ]; then
        # is-active exits 3 for a unit that has ended
        active=$(systemctl is-active "$2.service" </dev/null)
        case $active in
            inactive | failed)
                # nothing can be started again before the reboot is over
                if [ "$(systemctl is-system-running </dev/null 2>&1)" = stopping ]; then
                    echo running
                    return
                fi
                ;;
            '' | unknown)
                echo "systemd does not say whether $2 runs" >&2
                return 69
                ;;
            *)
                echo running
                return
                ;;
        esac
    fi
    # read last, because the unit may have exited while systemd was asked
    exit_code=
    [ ! -e "$1/exit" ] || read -r exit_code _ <"$1/exit" || :
    # The patterns are EXIT_CODE/THIS_BOOT: no exit code in any boot, or 143 in an earlier one.
    case $exit_code/$this_boot in
        # 143: the helper outlived the shutdown's SIGTERM long enough to record it
        / | /yes | 143/) echo interrupted ;;
        *) echo "exited $exit_code" ;;
    esac
}
