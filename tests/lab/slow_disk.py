"""A node's own disk, as small and slow as a cloud volume: ext4 on a loop device, whose file a FUSE server throttles.

The blkio controller of cgroup v1 cannot do that, because it does not throttle the writeback of the page cache.

Unchanged files of the root file system, such as the shell, are not on this disk. A process that waits for a stalled
disk cannot exit, so release the disk before you cut the node's power.
"""

import json
import os
import signal
from pathlib import Path

from tests.lab import cgroups, disk, fuse
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.place import Place

IOPS = 3000
# All writers share one queue, so etcd's fsync waits behind up to 16 MiB of other requests.
QUEUE = {"max_sectors_kb": "256", "nr_requests": "64"}


def create(place: Place, node: str, gib: int) -> None:
    """Create a node's disk. It is initialized now, so that the kernel does not do that during a measurement."""
    place.slow_disks.mkdir(exist_ok=True)
    image = place.slow_disks / node
    run(["truncate", "-s", f"{gib}G", image])
    run(["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image])


def attach(place: Place, cache: Cache, node: str, mib_per_second: int) -> None:
    """Mount a node's disk on the directory with all of its files."""
    directory = _runtime_directory(place, node)
    throttled = directory / "throttled"
    fuse.serve(cache, "slow-disk", _cgroup(node), throttled, place.slow_disks / node, mib_per_second, IOPS)
    device = Path(run(["losetup", "--find", "--show", "--direct-io=on", throttled]).out.strip())
    queue = Path("/sys/block", device.name, "queue")
    (directory / "queue.json").write_text(json.dumps({name: (queue / name).read_text() for name in QUEUE}))
    _configure(device, QUEUE)
    (place.nodes / node).mkdir(exist_ok=True)
    run(["mount", "-t", "ext4", device, place.nodes / node])


def detach_all(place: Place) -> None:
    """Unmount the disks of nodes that are powered off, also if their servers were killed."""
    for image in place.slow_disks.glob("*"):
        mount_point, directory = place.nodes / image.name, _runtime_directory(place, image.name)
        disk.unmount_all(mount_point)
        if mount_point in disk.mounts(place.nodes):
            run(["umount", mount_point])
        for device in disk.loops(directory):
            if (directory / "queue.json").exists():  # a loop device would keep our settings for its next user
                _configure(Path(device), json.loads((directory / "queue.json").read_text()))
            run(["losetup", "--detach", device])
        for throttled in disk.mounts(directory):
            run(["umount", "--lazy", throttled])  # the loop device may close it later
        cgroups.remove(_cgroup(image.name))


def stall(node: str) -> None:
    """Let every request to a node's disk wait until `release`."""
    _signal_server(node, signal.SIGSTOP)


def release(node: str) -> None:
    """Serve the requests to a stalled disk again."""
    _signal_server(node, signal.SIGCONT)


def _signal_server(node: str, number: signal.Signals) -> None:
    servers = cgroups.processes(_cgroup(node))
    if not servers:
        raise LabError(f"{node} has no disk of its own; create the cluster with --disk-gib and --small-node {node}")
    for pid in servers:
        os.kill(pid, number)


def _configure(device: Path, settings: dict[str, str]) -> None:
    for name, value in settings.items():
        Path("/sys/block", device.name, "queue", name).write_text(value)


def _cgroup(node: str) -> str:
    return cgroups.service(f"disk-{node}")


def _runtime_directory(place: Place, node: str) -> Path:
    return place.run / f"disk-{node}"
