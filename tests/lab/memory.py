"""A node's memory limit, and the /proc/meminfo that shows it.

lxcfs 5.0 is not accurate enough for that. It counts tmpfs as available, and it chooses the cgroup by the reader's PID
namespace, so a trial would see only its own usage.

MemAvailable is the unused memory plus the page cache, without tmpfs. Unlike on a real machine, pods and sysinfo(2) see
the machine's memory, the kernel's reclaimable caches count as used, and the limits for dirty pages are the machine's.
A cached file of the shared root file system counts only for the node that read it first.
"""

from pathlib import Path

from tests.lab import cgroups, fuse
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.place import Place


def serve_meminfo(place: Place, cache: Cache, node: str) -> None:
    """Start the server of a node's /proc/meminfo. It keeps running when the node reboots."""
    fuse.serve(cache, "meminfo", cgroups.service(f"meminfo-{node}"), meminfo(place, node), _controller(node))


def meminfo(place: Place, node: str) -> Path:
    """The file to mount over a node's /proc/meminfo."""
    return place.run / f"meminfo-{node}"


def available_mib(place: Place, node: str) -> int:
    """A node's MemAvailable. This needs no login."""
    return int(meminfo(place, node).read_text().partition("MemAvailable:")[2].split()[0]) // 1024


def limit(node: str, mib: int) -> None:
    """Limit a node's memory, including its page cache, until its power is cut. It does not use the machine's swap."""
    directory = _controller(node)
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "memory.swappiness").write_text("0")
    try:
        (directory / "memory.limit_in_bytes").write_text(f"{mib}M")
    except OSError as error:
        raise LabError(f"cannot limit {node} to {mib} MiB; its processes may use more: {error.strerror}") from error


def _controller(node: str) -> Path:
    return cgroups.MOUNTS / "memory" / cgroups.node(node).lstrip("/")
