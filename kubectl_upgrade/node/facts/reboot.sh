#!/bin/sh
# Does this node need a reboot, would it come back as it is now, and who else might reboot it?

include container-runtime kernels reboot-needed

runtime_unit() {
    case $(runtime_endpoint) in
        *crio*) echo crio.service ;;
        *dockerd*) echo docker.service ;;
        *) echo containerd.service ;;
    esac
}

# off UNIT, if it does not start at boot; swap UNIT, if it does and is not from /etc/fstab
units() {
    timeout 10 systemctl show --property=Id,UnitFileState,SourcePath,WantedBy,RequiredBy,TriggeredBy \
        kubelet.service "$(runtime_unit)" '*.swap' </dev/null 2>/dev/null | awk -v RS= -F '\n' '
        {
            split("", value)
            for (i = 1; i <= NF; i++) { at = index($i, "="); value[substr($i, 1, at - 1)] = substr($i, at + 1) }
            state = value["UnitFileState"]
            gone = state ~ /^(masked|transient|.*-runtime)$/
            wanted = value["WantedBy"] value["RequiredBy"] value["TriggeredBy"]
            if (value["Id"] !~ /\.swap$/) { if (gone || (state == "disabled" && wanted == "")) print "off", value["Id"] }
            else if (!gone && wanted != "" && value["SourcePath"] != "/etc/fstab") print "swap", value["Id"]
        }' | sort -u
}

swaps() {
    [ "$(systemctl is-enabled swap.target 2>/dev/null </dev/null)" != masked ] || return 0
    awk '$1 !~ /^#/ && $3 == "swap" && $4 !~ /(^|,)noauto(,|$)/ { print "swap", $1 }' /etc/fstab 2>/dev/null
    printf '%s\n' "$units" | grep '^swap '
}

# by-hand MOUNT: mounted now, but neither by /etc/fstab nor by a unit
mounts() {
    local directory mount
    for directory in /var/lib/etcd /var/lib/kubelet /var/lib/containerd /var/lib/containers /var/lib/docker; do
        [ ! -d "$directory" ] || findmnt --noheadings --output TARGET --target "$directory"
    done | sort -u | while read -r mount; do
        if [ "$mount" != / ] && ! findmnt --fstab --mountpoint "$mount" >/dev/null &&
            [ -z "$(systemctl show --property=FragmentPath --value "$mount" 2>/dev/null </dev/null)" ]; then
            echo "by-hand $mount"
        fi
    done
}

# boot_configuration DIRECTORY: print the lines that systemd will read at the next boot, in its order. /run is empty by then.
boot_configuration() {
    systemd-analyze --no-pager cat-config "$1" 2>/dev/null </dev/null | awk '/^# \/[^ ]*$/ { volatile = /^# \/run\// } !volatile'
}

# unset SETTING: in effect now, but not after a boot
settings() {
    # the last assignment wins, and the kernel has two names for this setting
    [ "$(cat /proc/sys/net/ipv4/ip_forward)" != 1 ] || [ "$(boot_configuration sysctl.d | tr -d ' \t' | tr / . |
        sed -En 's/^-?net\.ipv4\.(ip_forward|conf\.(all|\*)\.forwarding)=//p' | tail -n 1)" = 1 ] || echo "unset net.ipv4.ip_forward=1"
    ! grep -qs '^br_netfilter ' /proc/modules || boot_configuration modules-load.d | grep -q '^[[:space:]]*br[_-]netfilter' ||
        echo "unset the module br_netfilter"
}

# boot KIB NEEDED: free space in /boot, and what one more kernel needs
boot_space() {
    echo "boot $(df -Pk /boot </dev/null | awk 'NR == 2 { print $4 }') $(($(kernel_bytes) / 1024))"
}

apt_setting() {
    apt-config dump --format '%v%n' "$1" 2>/dev/null </dev/null | head -n 1
}

# rebooter NAME: a service that reboots this node by itself
rebooters() {
    grep -hxsE 'kured|update-agent|locksmithd|rebootmgrd' /proc/[0-9]*/comm | sort -u | sed 's/^/rebooter /'
    if command -v unattended-upgrade >/dev/null; then
        case $(apt_setting APT::Periodic::Unattended-Upgrade)/$(apt_setting Unattended-Upgrade::Automatic-Reboot) in
            0/* | /*) ;;
            */true | */yes | */on | */1) echo "rebooter unattended-upgrades" ;;
        esac
    fi
    ! grep -Eqs '^reboot *= *when-' /etc/dnf/automatic.conf /etc/dnf/dnf5-plugins/automatic.conf ||
        ! systemctl is-enabled dnf-automatic.timer dnf-automatic-install.timer dnf5-automatic.timer 2>/dev/null </dev/null |
        grep -qx enabled || echo "rebooter dnf-automatic"
}

boot_space
reboot_reasons | sed 's/^/needed /'
units=$(units)
printf '%s\n' "$units" | grep '^off '
swaps
mounts
settings
[ ! -e /.autorelabel ] || echo "relabels yes"
# addresses from DHCP
ip -oneline address show scope global dynamic 2>/dev/null </dev/null | awk '{ sub("/.*", "", $4); print "dynamic", $4 }'
rebooters
exit 0
