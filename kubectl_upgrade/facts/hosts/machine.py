"""A node's machine: its identity, operating system, clock, disks and services."""

from base64 import b64decode
from math import isfinite

from kubectl_upgrade.facts.hosts.certificates import common_name
from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.certificates import Identity
from kubectl_upgrade.model.host.system import (
    PROGRAMS_FOLDER,
    Boot,
    CgroupV1,
    DeniedAccess,
    FreeSpace,
    Host,
    KeptDirectory,
    PackageLock,
    System,
)
from kubectl_upgrade.text.parse_errors import ParseError


@parser
def host(lines: Lines) -> Host:
    """A node's hostname, operating system, cgroup version and ssh host key."""
    return Host(
        hostname=lines.one("hostname"),
        os_id=lines.one("os-id"),
        os_version=lines.one("os-version"),
        cgroup=lines.one_of("cgroup", "v1", "v2"),
        host_key=lines.one("host-key"),
        cgroup_v1=_cgroup_v1(lines) if lines.all("kernel") else None,
    )


def _cgroup_v1(lines: Lines) -> CgroupV1:
    return CgroupV1(
        kernel=lines.one("kernel"),
        systemd=int("".join(lines.all("systemd")) or 0),
        container=bool(lines.all("container")),
        arguments=lines.all("cgroup-argument"),
        boot_tool=lines.first("boot-tool"),
    )


@parser
def boot(lines: Lines) -> Boot:
    """The current boot of a machine."""
    return Boot(id=lines.one("id"), since=int(lines.one("since")), clock=int(lines.one("clock")))


@parser
def gpu_access(lines: Lines) -> tuple[str, ...]:
    """The uids of the pods whose access to a GPU systemd would revoke."""
    return tuple(lines.all("revocable"))


@parser
def identity(lines: Lines) -> Identity:
    """Which node of which cluster a machine is."""
    authorities = lines.all("authority")
    if lines.all("user"):
        return Identity(user=lines.one("user"), authorities=authorities, certificate=False)
    return Identity(user=common_name(b64decode(lines.one("kubelet"), validate=True)), authorities=authorities)


_KIB_IN_MIB = 1024


@parser
def system(lines: Lines) -> System:
    """The state of a node's machine: clock, disks, swap, kubelet service and package manager."""
    return System(
        clock=_clock(lines.one("clock")),
        free_space=tuple(_free_space(line, lines.all("eviction")) for line in lines.all("room")),
        write_mib={what: -(-int(kib) // _KIB_IN_MIB) for what, kib in map(str.split, lines.all("size"))},
        images=lines.all("image"),
        programs=lines.all("programs") or (PROGRAMS_FOLDER,),
        swaps=lines.all("swap"),
        kubelet_seconds=next(map(int, lines.all("kubelet-seconds")), None),
        kube_proxy_mode="".join(lines.all("kube-proxy-mode")),
        subordinate_ids=next(map(_range, lines.all("subordinate-ids")), None),
        selinux=bool(lines.all("selinux")),
        dpkg=lines.yes("dpkg"),
        broken=lines.all("broken"),
        locks=tuple(map(_lock, lines.all("lock"))),
        failed_units=lines.all("failed"),
        kept=tuple(map(_kept, lines.all("kept"))),
        prepared=lines.all("prepared"),
        missing_binaries=lines.all("missing"),
        noexec_mount="".join(lines.all("noexec")),
        denied=tuple(map(_denied, lines.all("denied"))),
        unmountable="".join(lines.all("unmountable")),
    )


def _clock(text: str) -> float:
    seconds = float(text)
    if not isfinite(seconds):
        raise ParseError(f"clock {text!r}")
    return seconds


def _free_space(line: str, evictions: tuple[str, ...]) -> FreeSpace:
    """Parse `DIRECTORY FREE MOUNT`, and the matching `DIRECTORY THRESHOLD UNUSED_IMAGES COLLECTION`, all in KiB."""
    folder, kib, mount = line.split(" ", 2)
    eviction = next((eviction for eviction in evictions if eviction.startswith(f"{folder} ")), "- 0 0 0")
    _, threshold, unused, collection = eviction.split(" ")
    return FreeSpace(
        folder=folder,
        mount=mount,
        mib=int(kib) // _KIB_IN_MIB,
        threshold_mib=int(threshold) // _KIB_IN_MIB,
        collection_mib=int(collection) // _KIB_IN_MIB,
        unused_images_mib=None if unused == "unknown" else int(unused) // _KIB_IN_MIB,
    )


def _denied(line: str) -> DeniedAccess:
    binary, *directory, confinement = line.split(" ")
    return DeniedAccess(binary, " ".join(directory), confinement)


def _range(line: str) -> tuple[int, int]:
    first, count = line.split(" ")
    return int(first), int(count)


def _lock(line: str) -> PackageLock:
    file, pid, seconds, program = line.split(" ", 3)
    return PackageLock(file=file, pid=int(pid), seconds=int(seconds), program=program)


def _kept(line: str) -> KeptDirectory:
    run, _, word = line.partition(" ")
    return KeptDirectory(run=run, holds=word == "holds")
