"""Checks that a node can run the scripts and binaries of an upgrade."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes, systems
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import PACKAGES_FOLDER
from kubectl_upgrade.package_families import BINARY, DNF, ZYPPER

# Of the binaries that system.sh looks for, these are needed only on some nodes. Every node needs the others.
_FOR_RPM = frozenset({"cpio", "rpm2cpio"})
_FOR_CONTROL_PLANES = frozenset({"tar", "ss", "pgrep"})
# trial-possible reports these
FOR_TRIAL = frozenset({"ctr", "fallocate", "gzip", "mkfs.ext4"})
# binaries whose package has another name
_PACKAGES = {
    "awk": "gawk",
    "cmp": "diffutils",
    "ctr": "containerd",
    "ip": "iproute2 (iproute with dnf)",
    "ss": "iproute2 (iproute with dnf)",
    "mkfs.ext4": "e2fsprogs",
    "pgrep": "procps (procps-ng with dnf)",
    "rpm2cpio": "rpm",
    **dict.fromkeys(("find", "xargs"), "findutils"),
    **dict.fromkeys(("fallocate", "findmnt", "flock", "nsenter", "unshare"), "util-linux"),
}


def install_hint(binaries: Iterable[str]) -> str:
    """Name the packages that have these binaries."""
    return f"install {', '.join(sorted({_PACKAGES.get(name, name) for name in binaries}))}"


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "packages", "system"))
@merge_nodes
def required_binaries(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every node has the binaries that the steps need, such as tar and cmp.

    A minimal installation of RHEL has no tar, so the backup of etcd fails. Without cmp, every file in /etc/kubernetes
    would count as changed.
    """
    for node, host, system in systems(facts):
        missing = set(system.missing_binaries) - FOR_TRIAL
        if not (isinstance(host.packages, Packages) and host.packages.family in {DNF.name, ZYPPER.name}):
            missing -= _FOR_RPM
        if not node.control_plane:
            missing -= _FOR_CONTROL_PLANES
        if missing:
            message = f"not installed: {', '.join(sorted(missing))}"
            yield Finding(Level.BLOCKER, message, node.name, install_hint(missing))


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "system"))
@merge_nodes
def noexec_mount(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """/var/lib/upgrade-cp is not on a file system that is mounted with noexec.

    The new kubeadm, kubelet and containerd are unpacked and tested there before they are installed. Some hardening
    profiles mount /var with noexec, and then they fail with "Permission denied".
    """
    if context.same_version and not context.containerd:
        return
    binaries = "containerd" if context.same_version else "kubeadm and kubelet"
    directory = PACKAGES_FOLDER
    fix = (
        f"allow execution in that directory only: `mkdir -p -m 700 {directory} && mount --bind {directory} "
        f"{directory} && mount -o remount,bind,exec {directory}`; add it to /etc/fstab if the plan reboots nodes"
    )
    for node, _, system in systems(facts):
        if system.noexec_mount:
            message = f"{system.noexec_mount} is mounted with noexec, so the new {binaries} cannot run in {directory}"
            yield Finding(Level.BLOCKER, message, node.name, fix)


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "packages", "system"))
@merge_nodes
def file_access(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No security profile denies curl or tar access to the files that the steps use.

    A security profile also applies to root. AppArmor 5 has one that confines curl to the home and temporary
    directories. curl then cannot read etcd's client certificate, so the quorum check fails before the first control
    plane is upgraded. Each node lets both binaries try these paths, and is left unchanged.
    """
    for node, host, system in systems(facts):
        downloads = isinstance(host.packages, Packages) and host.packages.family == BINARY.name
        directories = defaultdict[tuple[str, str], list[str]](list)
        for denied in system.denied:
            # on a worker, curl writes files only to download plain binaries
            if node.control_plane or downloads or denied.directory == _PIPES:
                directories[denied.binary, denied.confinement].append(denied.directory)
        for (binary, confinement), paths in directories.items():
            cause, fix = _cause_and_fix(binary, confinement)
            message = f"{binary} cannot use the files in {', '.join(paths)}: {cause}"
            yield Finding(Level.BLOCKER, message, node.name, fix)


_PIPES = "/dev/fd"


def _cause_and_fix(binary: str, confinement: str) -> tuple[str, str]:
    if confinement == "apparmor":
        return (
            "an AppArmor profile confines it",
            (
                f"allow these paths in /etc/apparmor.d/local/{binary} and reload the profile, or run `aa-complain "
                f"{binary}` (from apparmor-utils) now and `aa-enforce {binary}` after the upgrade"
            ),
        )
    if confinement == "selinux":
        return (
            "SELinux is enforcing, and may deny it",
            f"`ausearch -m avc -c {binary}` lists the denials; `restorecon -R` restores the labels of a directory",
        )
    return (
        "it fails there although it is started as root",
        f"check whether `command -v {binary}` is a wrapper or a snap, and install the distribution's package instead",
    )
