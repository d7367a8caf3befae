# How a unit of ours is, from its record, from systemd and from the boot it was started in.

# RECORD UNIT → absent, running, exited N or interrupted; returns 69 when systemd does not say.
unit_state() {
    local this_boot active exit_code
    if [ ! -e "$1/start" ]; then
        echo absent
        return
    fi
    # what was started in an earlier boot does not run, whatever bears its name by now
    this_boot=
    ! grep -qxF "boot-id $(cat /proc/sys/kernel/random/boot_id)" "$1/start" || this_boot=yes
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
    # looked at last: it may have ended while systemd was asked
    exit_code=
    [ ! -e "$1/exit" ] || read -r exit_code _ <"$1/exit" || :
    case $exit_code/$this_boot in
        # SIGTERM of the shutdown, which the helper has outlived for a moment
        / | /yes | 143/) echo interrupted ;;
        *) echo "exited $exit_code" ;;
    esac
}
