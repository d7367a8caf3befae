"""Whether a node needs a reboot, and which of its current state would not survive one.

Parses the output of node/facts/reboot.sh. Each line is a key and its value, for example:

    boot 204800 61500
    needed kernel 6.1.0-41-amd64 is installed, but 6.1.0-37-amd64 is running
    unit Id=containerd.service
    unit UnitFileState=disabled
    swap-target static
    fstab /dev/sda2 none swap sw 0 0
    mount none /var/lib/etcd
    ip-forward 1
    sysctl.d # /etc/sysctl.d/99-sysctl.conf
    sysctl.d #net.ipv4.ip_forward=1

`boot` has the free space in /boot and the space that one more kernel needs there, both in KiB. Each `needed` line is a
reason for a reboot. The `fstab` lines are only those for swap.
"""

import re
from collections.abc import Iterator
from itertools import groupby

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.system import LostName, Reboot

_KIB_IN_MIB = 1024
# states of a unit file that is masked, or exists only in /run
_GONE_AT_BOOT = re.compile(r"masked|transient|.*-runtime")
# the kernel has two names for this setting
_FORWARDING = re.compile(r"-?net\.ipv4\.(?:ip_forward|conf\.(?:all|\*)\.forwarding)=(.*)")


@parser
def reboot(lines: Lines) -> Reboot:
    """Whether a node needs a reboot, and what that would change."""
    free_kib, kernel_kib = lines.one("boot").split(" ")
    units = _units(lines)
    return Reboot(
        reasons=lines.all("needed"),
        off=tuple(sorted(name for name, unit in units.items() if name.endswith(".service") and _is_off(unit))),
        swaps=() if "masked" in lines.all("swap-target") else (*_fstab_swaps(lines), *_unit_swaps(units)),
        swapoff_files=lines.all("swapoff"),
        by_hand=tuple(_lost_mounts(lines, units)),
        missing_disks=lines.all("missing-source"),
        unmounted=lines.all("not-mounted"),
        unset=tuple(_unset(lines)),
        boot_mib=int(free_kib) // _KIB_IN_MIB,
        kernel_mib=-(-int(kernel_kib) // _KIB_IN_MIB),  # rounded up
        relabels=bool(lines.all("relabels")),
        dynamic=lines.all("dynamic"),
        rebooters=lines.all("rebooter"),
        lost_names=tuple(map(_lost_name, lines.all("lost-name"))),
        next_hostname="".join(lines.all("next-hostname")),
        lost_nameservers=lines.all("lost-nameserver"),
    )


def _lost_name(line: str) -> LostName:
    """Parse a host name that the node needs, and that cloud-init removes from /etc/hosts at the next boot.

    The line is `NAME PURPOSE DNS`, such as `api.example.com api none`. DNS is `none` if DNS does not know the name, or
    `other` if it resolves it to other addresses.
    """
    name, purpose, dns = line.split(" ")
    return LostName(name, purpose, in_dns=dns == "other")


def _units(lines: Lines) -> dict[str, dict[str, str]]:
    """The properties of each unit by its name. `systemctl show` separates units with an empty line."""
    blocks = (block for has_text, block in groupby(lines.all("unit"), key=bool) if has_text)
    units = (dict(line.partition("=")[::2] for line in block) for block in blocks)
    return {unit.get("Id", ""): unit for unit in units}


def _is_gone(unit: dict[str, str]) -> bool:
    """Whether the unit cannot start at the next boot, because it is masked or is only set up in /run."""
    return bool(_GONE_AT_BOOT.fullmatch(unit.get("UnitFileState", "")))


def _is_wanted(unit: dict[str, str]) -> bool:
    """Whether another unit pulls this one in.

    Mounts do not count: those of pods require the mount above them, but are gone after a boot.
    """
    others = " ".join(unit.get(name, "") for name in ("WantedBy", "RequiredBy", "TriggeredBy")).split()
    return any(not other.endswith(".mount") for other in others)


def _is_off(unit: dict[str, str]) -> bool:
    """Does this service stay stopped at boot? Another unit may start a disabled one."""
    return _is_gone(unit) or (unit.get("UnitFileState") == "disabled" and not _is_wanted(unit))


def _lost_mounts(lines: Lines, units: dict[str, dict[str, str]]) -> Iterator[str]:
    """Yield the mount points that the next boot would not mount.

    The next boot reads /etc/fstab as it is now, which systemd may not have reloaded yet. Each line is
    `FSTAB_ENTRY MOUNT_POINT`, where FSTAB_ENTRY says what /etc/fstab has for the mount point:
    - `auto`: an entry that is mounted at boot;
    - `noauto`: an entry that is mounted only if another unit pulls it in;
    - `other-disk`: an entry for another device than the one that is mounted now;
    - `none`: no entry.
    """
    for fstab_entry, mount in (line.split(" ", 1) for line in lines.all("mount")):
        unit = next((unit for unit in units.values() if unit.get("Where") == mount), {})
        has_own_unit = unit.get("SourcePath") not in {"/etc/fstab", "/proc/self/mountinfo"}
        is_pulled_in = _is_wanted(unit) and (fstab_entry == "noauto" or has_own_unit)
        if _is_gone(unit) or not (fstab_entry == "auto" or is_pulled_in):
            yield mount


def _fstab_swaps(lines: Lines) -> Iterator[str]:
    """Yield the swap devices and files that /etc/fstab activates at boot."""
    for line in lines.all("fstab"):
        device, _, _, options, *_ = (*line.split(), "")
        if not device.startswith("#") and "noauto" not in options.split(","):
            yield device


def _unit_swaps(units: dict[str, dict[str, str]]) -> list[str]:
    """The swap units that start at boot, except those generated from /etc/fstab."""
    return sorted(
        name
        for name, unit in units.items()
        if name.endswith(".swap") and _is_wanted(unit) and not _is_gone(unit) and unit.get("SourcePath") != "/etc/fstab"
    )


def _unset(lines: Lines) -> Iterator[str]:
    """Kernel settings that are in effect now, but not after a boot."""
    sysctls = ("".join(line.split()).replace("/", ".") for line in _read_at_boot(lines, "sysctl.d"))
    forwarding = [match[1] for line in sysctls if (match := _FORWARDING.fullmatch(line))]
    # the last assignment wins
    if "1" in lines.all("ip-forward") and forwarding[-1:] != ["1"]:
        yield "net.ipv4.ip_forward=1"
    modules = {line.replace("-", "_") for line in _read_at_boot(lines, "modules-load.d")}
    if lines.all("br_netfilter") and "br_netfilter" not in modules:
        yield "the module br_netfilter"


def _read_at_boot(lines: Lines, directory: str) -> Iterator[str]:
    """The lines of `systemd-analyze cat-config`, without those from files in /run, which is empty after a boot."""
    file = ""
    for line in lines.all(directory):
        if re.fullmatch(r"# /\S*", line):
            file = line.removeprefix("# ")
        elif not file.startswith("/run/"):
            yield line
