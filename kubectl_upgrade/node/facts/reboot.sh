# Whether this node needs a reboot, what a reboot would change, and what else might reboot it. facts/hosts/reboot.py compares the
# current state with the configuration that the next boot reads.

include common container-runtime free-space kernels kubelet-args kubelet-config names-at-boot reboot-needed

runtime_unit() {
    case $(runtime_endpoint) in
        *crio* | *cri-o*) echo crio.service ;;
        *dockerd*) echo docker.service ;;
        *) echo containerd.service ;;
    esac
}

# Print systemd-resolved.service if the kubelet's resolvConf is one of its files. The kubelet cannot create pods without that
# file.
resolver_unit() {
    case $(kubelet_setting resolvConf resolv-conf) in /run/systemd/resolve/*) echo systemd-resolved.service ;; esac
}

# show_units UNIT…: print the properties that decide whether each starts at boot, as `unit KEY=VALUE`. A line with only `unit `
# precedes each unit.
show_units() {
    echo "unit "
    timeout "$((10 * SLOWNESS))" systemctl show --property=Id,Where,UnitFileState,SourcePath,WantedBy,RequiredBy,TriggeredBy \
        "$@" </dev/null 2>/dev/null | sed 's/^/unit /'
}

find_mount() {
    findmnt --noheadings --first-only --mountpoint "$@"
}

# fstab_entry MOUNT: print what /etc/fstab says about this mount point: `auto` if the next boot mounts it, `noauto` if it does
# not, `other-disk` if it names another device than the one that is mounted now, or `none` if there is no entry.
fstab_entry() {
    local tag mounted
    tag=$(find_mount "$1" --fstab --output SOURCE | sed -En 's/^((PART)?(UUID|LABEL))=.*/\1/p; s,^/dev/.*,UUID,p')
    mounted=$([ -n "$tag" ] && find_mount "$1" --direction backward --output "$tag")
    if [ -n "$mounted" ] && [ "$mounted" != "$(find_mount "$1" --fstab --output "$tag")" ]; then
        echo other-disk
    else
        case ,$(find_mount "$1" --fstab --output OPTIONS), in ,,) echo none ;; *,noauto,*) echo noauto ;; *) echo auto ;; esac
    fi
}

# Print `mount FSTAB_ENTRY MOUNT` and the lines of its unit for each file system, except /, that holds data of etcd, the kubelet
# or the container runtime. FSTAB_ENTRY is the output of fstab_entry.
mounts() {
    local directory mount
    for directory in /var/lib/etcd /var/lib/kubelet /var/lib/containerd /var/lib/containers /var/lib/docker "$(image_directory)"; do
        [ ! -d "$directory" ] || findmnt --noheadings --output TARGET --target "$directory"
    done | sort -u | grep -vx / | while read -r mount; do
        echo "mount $(fstab_entry "$mount") $mount"
        show_units "$mount"
    done
}

# Check the disks in /etc/fstab without which the next boot ends in emergency mode. Prints `missing-source SOURCE for MOUNT` if
# the device does not exist, or `not-mounted MOUNT` if it is not mounted now. systemd's generator decides which lines those are.
# It gets a directory of its own, so this changes no unit.
required_mounts() {
    local units unit source mount
    units=$(mktemp -d "${PROBE_CACHE:-/run}/upgrade-cp-fstab.XXXXXX") || return
    PATH=/usr/lib/systemd/system-generators:/lib/systemd/system-generators SYSTEMD_LOG_TARGET=null \
        systemd-fstab-generator "$units" "$units" "$units" </dev/null >/dev/null 2>&1
    for unit in "$units"/local-fs.target.requires/*.mount; do
        # systemd creates the source of a bind mount, and that of FUSE is not a file
        if [ ! -e "$unit" ] || grep -Eq '^(Type=fuse\.|Options=(.*,)?r?bind(,|$))' "$unit"; then continue; fi
        source=$(sed -n '/^What=/ { s///; s/%%/%/g; p; }' "$unit")
        mount=$(sed -n '/^Where=/ { s///; s/%%/%/g; p; }' "$unit")
        # the kernel's command line names the root file system
        if [ "$mount" = / ] || [ "${source#/}" = "$source" ]; then continue; fi
        if [ ! -e "$source" ]; then
            printf 'missing-source %s for %s\n' "$source" "$mount"
        elif ! find_mount "$mount" >/dev/null; then
            printf 'not-mounted %s\n' "$mount"
        fi
    done
    rm -rf "$units"
}

# Print the files that run swapoff at boot. Whether that covers all swap, and happens after swapon, is not known.
swapoff_files() {
    grep -lsE '^\s*@reboot\s[^#]*\bswapoff\s' /etc/crontab /etc/cron.d/* /var/spool/cron/root /var/spool/cron/*tabs/root
    # shellcheck disable=SC2046 # a list of words
    grep -lsE '^\s*ExecStart(Pre|Post)?\s*=.*\bswapoff\s' /etc/systemd/system/*.wants/*.service /etc/systemd/system/*.requires/*.service \
        $(kubelet_unit_files)
    find -L /etc/rc.local /etc/rc.d/rc.local -maxdepth 0 -perm -u+x -exec grep -lE '^[^#]*\bswapoff\s' {} + 2>/dev/null
}

apt_setting() {
    apt-config dump --format '%v%n' "$1" 2>/dev/null </dev/null | head -n 1
}

# Print `rebooter NAME` for each service that reboots this node by itself.
rebooters() {
    grep -hxsE 'kured|update-agent|locksmithd|rebootmgrd' /proc/[0-9]*/comm | sort -u | sed 's/^/rebooter /'
    if command -v unattended-upgrade >/dev/null; then
        case $(apt_setting APT::Periodic::Unattended-Upgrade)/$(apt_setting Unattended-Upgrade::Automatic-Reboot) in
            0/* | /*) ;;
            */true | */yes | */on | */1) echo "rebooter unattended-upgrades" ;;
        esac
    fi
    if grep -Eqs '^reboot *= *when-' /etc/dnf/automatic.conf /etc/dnf/dnf5-plugins/automatic.conf &&
        systemctl is-enabled dnf-automatic.timer dnf-automatic-install.timer dnf5-automatic.timer 2>/dev/null </dev/null |
        grep -qx enabled; then
        echo "rebooter dnf-automatic"
    fi
}

load_kubelet_flags
echo "boot $(free_kib /boot) $(($(kernel_bytes) / 1024))"
reboot_reasons | sed 's/^/needed /'
# shellcheck disable=SC2046 # one word or none
show_units kubelet.service "$(runtime_unit)" $(resolver_unit) '*.swap'
echo "swap-target $(systemctl is-enabled swap.target 2>/dev/null </dev/null)"
# other lines of fstab may have passwords
grep -Es '^\s*\S+\s+\S+\s+swap\s' /etc/fstab | sed 's/^/fstab /'
swapoff_files | sed 's/^/swapoff /'
mounts
required_mounts
echo "ip-forward $(cat /proc/sys/net/ipv4/ip_forward)"
grep -s '^br_netfilter ' /proc/modules
for directory in sysctl.d modules-load.d; do
    systemd-analyze --no-pager cat-config "$directory" 2>/dev/null </dev/null | grep -E '^# /|forward|netfilter' | sed "s/^/$directory /"
done
[ ! -e /.autorelabel ] || echo "relabels yes"
# addresses from DHCP
ip -oneline address show scope global dynamic 2>/dev/null </dev/null | awk '{ sub("/.*", "", $4); print "dynamic", $4 }'
lost_names
next_hostname
lost_nameservers
rebooters
exit 0
