"""A node's operating system: disks, clock, swap, systemd units, and what a reboot would change."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal

# Directories that an upgrade writes to. Their file systems need free space, as does the container runtime's.
PACKAGES_FOLDER = "/var/lib/upgrade-cp"
PROGRAMS_FOLDER = "/usr/bin"
KUBEADM_FOLDER = "/etc/kubernetes/tmp"
BACKUPS_FOLDER = "/var/backups/upgrade-cp"


@dataclass(frozen=True, slots=True, kw_only=True)
class CgroupV1:
    """What determines how a node with cgroup v1 can move to cgroup v2."""

    kernel: str
    systemd: int
    """its version; 0 if it is not known"""
    container: bool = False
    arguments: tuple[str, ...] = ()
    """the kernel arguments that select cgroup v1"""
    boot_tool: str = ""
    """`grubby` or `update-grub`, if the node has one"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Host:
    """Operating system and ssh host key of a node (host.sh)."""

    hostname: str
    os_id: str
    os_version: str
    cgroup: Literal["v1", "v2"]
    host_key: str
    """SHA256 fingerprint of the ed25519 host key, or else of the first host key; `none` without any"""
    cgroup_v1: CgroupV1 | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Boot:
    """The current boot of a machine (boot.sh)."""

    id: str
    since: int
    """seconds since 1970, by the node's clock"""
    clock: int
    """the current time, by the same clock"""


@dataclass(frozen=True, slots=True, kw_only=True)
class System:
    """What a machine reports about itself."""

    clock: float
    """its time in seconds since 1970"""
    free_space: tuple[FreeSpace, ...] = ()
    write_mib: Mapping[str, int] = field(default_factory=dict)
    """what an upgrade writes for each of Kubernetes' images, for `packages`, and so on (write-sizes.sh)"""
    images: tuple[str, ...] = ()
    """those of Kubernetes' images that the node has, without their repository: `etcd:3.6.5-0`"""
    programs: tuple[str, ...] = (PROGRAMS_FOLDER,)
    """the directories in which kubeadm and kubelet are installed"""
    swaps: tuple[str, ...] = ()
    """swap devices and files in use"""
    kubelet_seconds: int | None = None
    """since the kubelet started; None when it does not run"""
    kube_proxy_mode: str = ""
    """what the running kube-proxy reports; `unknown` if it does not respond, and empty if none runs"""
    subordinate_ids: tuple[int, int] | None = None
    """the first ID that the kubelet may give to pods with `hostUsers: false`, and how many; None for its default"""
    selinux: bool = False
    """SELinux is enforcing or permissive"""
    dpkg: bool = True
    broken: tuple[str, ...] = ()
    """packages that are not properly installed: `kubelet half-configured`, or `kubelet installed-twice` with rpm"""
    locks: tuple[PackageLock, ...] = ()
    failed_units: tuple[str, ...] = ()
    """failed systemd units of the kubelet, of container runtimes and of package tools"""
    kept: tuple[KeptDirectory, ...] = ()
    prepared: tuple[str, ...] = ()
    """the versions whose trial by `prepare` is still valid"""
    missing_binaries: tuple[str, ...] = ()
    """binaries that steps may call and that are not installed"""
    noexec_mount: str = ""
    """the mount point of PACKAGES_FOLDER if it has the option noexec"""
    denied: tuple[DeniedAccess, ...] = ()
    unmountable: str = ""
    """why a control plane cannot mount the images of its container runtime; empty if it can"""


@dataclass(frozen=True, slots=True)
class DeniedAccess:
    """A directory whose files steps pass to a binary, and that this binary cannot use."""

    binary: str
    directory: str
    confinement: str
    """`apparmor` if a profile is enforced for the binary, `selinux` if SELinux is enforcing, or else `unknown`"""


@dataclass(frozen=True, slots=True, kw_only=True)
class FreeSpace:
    """Free space in the file system of a directory."""

    folder: str
    mount: str
    """mount point of the file system"""
    mib: int
    threshold_mib: int = 0
    """the kubelet's eviction threshold; 0 if it does not watch this file system"""
    collection_mib: int = 0
    """with less free space, the kubelet deletes unused images; 0 if they are on another file system"""
    unused_images_mib: int | None = 0
    """what the kubelet can free there before it evicts pods; None if the container runtime did not answer"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLock:
    """A process that holds a lock of the package manager."""

    file: str
    pid: int
    seconds: int
    """since that process started"""
    program: str


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptDirectory:
    """A run's directory on a node, which is deleted when the run ends."""

    run: str
    holds: bool
    """it lists packages that were on hold before the run and have not been put on hold again"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reboot:
    """Whether a node needs a reboot, and what the reboot would change (reboot.sh)."""

    reasons: tuple[str, ...] = ()
    """why it needs one now"""
    off: tuple[str, ...] = ()
    """units of the kubelet, its resolver and the container runtime that do not start at boot"""
    swaps: tuple[str, ...] = ()
    """swap that is turned on at boot"""
    swapoff_files: tuple[str, ...] = ()
    """crontabs, units and scripts that run swapoff at boot"""
    by_hand: tuple[str, ...] = ()
    """file systems used by Kubernetes that the next boot does not mount"""
    missing_disks: tuple[str, ...] = ()
    """`SOURCE for MOUNT`, for each disk that /etc/fstab requires at boot and that does not exist"""
    unmounted: tuple[str, ...] = ()
    """mount points that /etc/fstab requires at boot, and where nothing is mounted now"""
    unset: tuple[str, ...] = ()
    """kernel settings that are currently in effect, but are not set at boot"""
    boot_mib: int
    """free space in /boot"""
    kernel_mib: int
    """the space that another kernel needs there"""
    relabels: bool = False
    """SELinux will relabel all files at the next boot"""
    dynamic: tuple[str, ...] = ()
    """addresses from DHCP"""
    rebooters: tuple[str, ...] = ()
    """what else reboots this node: `kured`, `unattended-upgrades`"""
    lost_names: tuple[LostName, ...] = ()
    next_hostname: str = ""
    """the host name after a reboot, if it differs and the kubelet takes its node's name from it"""
    lost_nameservers: tuple[str, ...] = ()
    """those in /etc/resolv.conf that NetworkManager does not write at boot"""


@dataclass(frozen=True, slots=True)
class LostName:
    """A name that the node needs, and that cloud-init removes from /etc/hosts at the next boot."""

    name: str
    purpose: str
    """`api`, `etcd` or `registry`"""
    in_dns: bool
    """DNS resolves it, but to other addresses"""
