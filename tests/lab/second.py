"""A second lab on this machine, with its own state directory, cgroup, network namespace and mount namespace.

It shares the first lab's cache. Its namespaces last only as long as a command or a cluster runs in them.

A command joins the namespaces of the running cluster, or gets new ones, so open further shells only after `up`.
"""

import os
import shutil
from contextlib import suppress
from pathlib import Path

from tests.lab import cgroups, disk, hold, namespaces
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.place import Place

SUFFIX = "-2"
RUN = Path("/run")
GB = 10**9
NODE_BYTES = 11 * GB // 4
# for builds, and for clusters that have already grown beyond their share
SPARE_BYTES = 6 * GB


def place_beside(first: Place) -> Place:
    """The second lab's directory."""
    return Place(first.root.with_name(first.root.name + SUFFIX))


def enter() -> None:
    """Move this process, which must have only one thread, into the second lab."""
    if namespaces.MACHINE_NETWORK.exists():
        return
    first, group = Place.default(), cgroups.NAME + SUFFIX
    second = place_beside(first)
    if not _join_cluster(group):
        _create_namespaces(first)
    second.root.mkdir(parents=True, exist_ok=True)
    for shared, link in ((first.cache, second.cache), (first.effects, second.effects)):
        shared.mkdir(parents=True, exist_ok=True)
        with suppress(FileExistsError):
            link.symlink_to(shared)
        if link.resolve() != shared.resolve():
            raise LabError(f"{link} must be a link to {shared}; remove it and try again")
    os.environ.update(UPGRADE_CP_LAB=str(second.root), UPGRADE_CP_LAB_CGROUP=group)


def refuse_if_in_use(first: Place) -> None:
    """Raise an error if the second lab needs the first one's cache."""
    second = place_beside(first)
    hold.refuse_if_held(second.hold, {})
    if second.lab.exists():
        raise LabError(
            "the second lab uses this cache; remove its cluster first: python -m tests.lab second -- "
            "python -m tests.lab down"
        )


def check_space(first: Place, nodes: int) -> None:
    """Raise an error unless the disk has enough free space for this many nodes in both labs together."""
    used = 0
    for place in (first, place_beside(first)):
        for image in (place.disk_image, *place.slow_disks.glob("*")):
            with suppress(FileNotFoundError):
                used += image.stat().st_blocks * 512
    needed = max(nodes * NODE_BYTES - used, 0) + SPARE_BYTES
    free = shutil.disk_usage(first.root.parent).free
    if free < needed:
        raise LabError(f"{nodes} nodes need {needed // GB} GB of free space, but {first.root} has {free // GB} GB")


def _join_cluster(group: str) -> bool:
    """Join the namespaces of the running cluster's services, such as its registry. Returns False if there are none."""
    directory = Path.cwd()
    for pid in sorted(cgroups.processes(f"/{group}/services")):
        files = Path(f"/proc/{pid}/ns")
        # The process may have exited since it was listed.
        with suppress(FileNotFoundError), (files / "net").open() as network, (files / "mnt").open() as mounts:
            os.setns(network)
            os.setns(mounts)
            break
    else:
        return False
    os.chdir(directory)
    return True


def _create_namespaces(first: Place) -> None:
    os.unshare(os.CLONE_NEWNS)
    # Without this, the following commands would also unmount the first lab's originals.
    run(["mount", "--no-mtab", "--make-rprivate", "/"])
    _drop_copied_mounts(first.root)
    resolver = Path("/etc/resolv.conf").resolve()
    name_servers = resolver.read_text() if RUN in resolver.parents and resolver.exists() else ""
    _drop_copied_mounts(RUN)
    run(["mount", "--no-mtab", "-t", "tmpfs", "-o", "mode=755", "tmpfs", RUN])
    if name_servers:  # systemd-resolved keeps the file in /run, and builds need it
        resolver.parent.mkdir(parents=True, exist_ok=True)
        resolver.write_text(name_servers)
    namespaces.MACHINE_NETWORK.touch()
    run(["mount", "--no-mtab", "--bind", namespaces.OWN_NETWORK, namespaces.MACHINE_NETWORK])
    os.unshare(os.CLONE_NEWNET)
    run(["ip", "link", "set", "lo", "up"])


def _drop_copied_mounts(directory: Path) -> None:
    """Copies of the first lab's mounts would keep its disk and its nodes' networks allocated after its `down`."""
    for point in reversed(disk.mounts(directory)):
        # A copy disappears by itself when the first lab deletes the mount point.
        run(["umount", "--no-mtab", "--lazy", point], check=False)
    if left := disk.mounts(directory):
        raise LabError(f"cannot unmount {left[0]} in the second lab's mount namespace")
