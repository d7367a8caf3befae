#!/bin/sh
# Does this node need a reboot, would it come back as it is now, and who else might reboot it?

include container-runtime kernels reboot-needed

# Sets `runtime` to the unit of the container runtime.
find_runtime_unit() {
    case $(runtime_endpoint) in
        *crio*) runtime=crio.service ;;
        *dockerd*) runtime=docker.service ;;
        *) runtime=containerd.service ;;
    esac
}

# off UNIT that does not start at boot; swap UNIT that does, but for those of /etc/fstab
units() {
    timeout 10 systemctl show --property=Id,UnitFileState,SourcePath,WantedBy,RequiredBy,TriggeredBy \
        kubelet.service "$runtime" '*.swap' </dev/null 2>/dev/null | awk -v RS= -F '\n' '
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

# by-hand FOLDER: mounted there now, but neither by /etc/fstab nor by a unit
mounts() {
    local folder mount
    for folder in /var/lib/etcd /var/lib/kubelet /var/lib/containerd /var/lib/containers /var/lib/docker; do
        [ ! -d "$folder" ] || findmnt --noheadings --output TARGET --target "$folder"
    done | sort -u | while read -r mount; do
        if [ "$mount" != / ] && ! findmnt --fstab --mountpoint "$mount" >/dev/null &&
            [ -z "$(systemctl show --property=FragmentPath --value "$mount" 2>/dev/null </dev/null)" ]; then
            echo "by-hand $mount"
        fi
    done
}

# unset SETTING: in force now, but in no file that is read at boot
settings() {
    [ "$(cat /proc/sys/net/ipv4/ip_forward)" != 1 ] ||
        grep -Eqs '^[[:space:]-]*net[./]ipv4[./]ip_forward[[:space:]]*=[[:space:]]*1' /etc/sysctl.conf /etc/sysctl.d/*.conf \
            /usr/lib/sysctl.d/*.conf /usr/local/lib/sysctl.d/*.conf || echo "unset net.ipv4.ip_forward=1"
    ! grep -qs '^br_netfilter ' /proc/modules ||
        grep -Eqs '^[[:space:]]*br_netfilter' /etc/modules /etc/modules-load.d/*.conf /usr/lib/modules-load.d/*.conf \
            /usr/local/lib/modules-load.d/*.conf || echo "unset the module br_netfilter"
}

# boot KIB NEEDED: free in /boot, and what one more kernel takes there
boot_room() {
    echo "boot $(df -Pk /boot </dev/null | awk 'NR == 2 { print $4 }') $(($(kernel_bytes) / 1024))"
}

automatic_reboot() {
    apt-config dump --format '%v%n' "$1" 2>/dev/null </dev/null | head -n 1
}

# rebooter NAME: what runs on this node, or is set up there, and reboots it by itself
rebooters() {
    grep -hxsE 'kured|update-agent|locksmithd|rebootmgrd' /proc/[0-9]*/comm | sort -u | sed 's/^/rebooter /'
    if command -v unattended-upgrade >/dev/null; then
        case $(automatic_reboot APT::Periodic::Unattended-Upgrade)/$(automatic_reboot Unattended-Upgrade::Automatic-Reboot) in
            0/* | /*) ;;
            */true | */yes | */on | */1) echo "rebooter unattended-upgrades" ;;
        esac
    fi
    ! grep -Eqs '^reboot *= *when-' /etc/dnf/automatic.conf /etc/dnf/dnf5-plugins/automatic.conf ||
        ! systemctl is-enabled dnf-automatic.timer dnf-automatic-install.timer dnf5-automatic.timer 2>/dev/null </dev/null |
        grep -qx enabled || echo "rebooter dnf-automatic"
}

boot_room
reboot_reasons | sed 's/^/needed /'
find_runtime_unit
units=$(units)
printf '%s\n' "$units" | grep '^off '
swaps
mounts
settings
[ ! -e /.autorelabel ] || echo "relabels yes"
# addresses that DHCP has lent
ip -oneline address show scope global dynamic 2>/dev/null </dev/null | awk '{ sub("/.*", "", $4); print "dynamic", $4 }'
rebooters
exit 0
