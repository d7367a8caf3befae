"""Finds and removes all resources of the lab on this machine, so that `down` verifiably leaves nothing behind."""

import shutil

from tests.lab import cgroups, disk, keys, network, slow_disk
from tests.lab.host import run
from tests.lab.place import Place


def listed(place: Place) -> dict[str, list[str]]:
    """All resources of the lab except its cache, by kind."""
    return {
        "mounts": [str(point) for point in disk.mounts(place.root)],
        "loops": disk.loops(place.root),
        "links": network.links(),
        "rules": network.rules(),
        "namespaces": network.namespaces(),
        "processes": [str(pid) for pid in sorted(cgroups.processes())],
        "cgroups": [str(folder) for folder in cgroups.folders()],
        "files": [str(place.lab)] if place.lab.exists() else [],
    }


def clear(place: Place) -> None:
    """Remove all resources of the lab except its cache, including the leftovers of a crash."""
    cgroups.remove()
    keys.stop_agent(place)
    network.remove()
    slow_disk.detach_all(place)
    disk.unmount_all(place.root)
    disk.detach_all(place.root)
    if place.lab.exists():
        run(["rm", "-rf", "--one-file-system", place.lab])


def clear_all(place: Place) -> None:
    """Remove everything including the cache."""
    clear(place)
    shutil.rmtree(place.root, ignore_errors=True)
