"""Simulates security updates and reboots. By itself, `systemctl reboot` only stops a node's container."""

import json
import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tests.lab import debs, machine, virtual_machine
from tests.lab.host import run
from tests.lab.lab import Lab
from tests.lab.spec import GATEWAY, REPOSITORY_PORT

# firmware needs a reboot; dpkg takes some seconds with it, so that a test can interrupt it
FIRMWARE, HELD = "firmware-lab", "lab-held"
OLD, NEW = "1.0", "1.1"
SUITE = "lab-security"
_SLOW = "#!/bin/sh\nsleep 5\n"
_LOOK_SECONDS = 0.5
# the simulated time until a machine's operating system starts
_BOOT_SECONDS = 5


def offer_updates(lab: Lab) -> None:
    """Install old versions of two packages on each node, hold one, and publish newer ones in a security suite."""
    folder = lab.place.www / SUITE
    folder.mkdir()
    for version in (OLD, NEW):
        for name in (FIRMWARE, HELD):
            _build(folder, name, version)
    update = publish(folder)
    install = f"apt-get -q install -y {FIRMWARE}={OLD} {HELD}={OLD} && apt-mark hold {HELD}"
    for node in lab.nodes:
        lab.run(node.name, f"{update} && {install}")


def offer_kernel(lab: Lab, node: str) -> None:
    """Publish a newer kernel for a virtual machine, in a security suite."""
    folder = lab.place.www / "kernel"
    shutil.copytree(virtual_machine.newer_kernel(lab.cache), folder)
    lab.run(node, publish(folder), limit=virtual_machine.LIMIT)


def publish(folder: Path) -> str:
    """Publish packages as a security suite. Returns the command that makes a node use it."""
    (folder / "Packages").write_text(run(["apt-ftparchive", "packages", "."], cwd=folder).out)
    options = ["-o", f"APT::FTPArchive::Release::Suite={SUITE}"]
    (folder / "Release").write_text(run(["apt-ftparchive", *options, "release", "."], cwd=folder).out)
    source = f"deb [trusted=yes] http://{GATEWAY}:{REPOSITORY_PORT}/{folder.name}/ ./"
    return f"echo '{source}' > /etc/apt/sources.list.d/{SUITE}.list && apt-get -q update"


def _build(folder: Path, name: str, version: str) -> None:
    tree = folder / f"{name}_{version}"
    (tree / "DEBIAN").mkdir(parents=True)
    (tree / "DEBIAN/control").write_text(debs.CONTROL.format(name=name, version=version))
    if (name, version) == (FIRMWARE, NEW):
        (tree / "DEBIAN/postinst").write_text(_SLOW)
        (tree / "DEBIAN/postinst").chmod(0o755)
    run(["dpkg-deb", "--root-owner-group", "--build", tree, folder / f"{name}_{version}_amd64.deb"])
    run(["rm", "-r", tree])


@dataclass
class Reboots:
    """Nodes that have rebooted themselves."""

    count: Counter[str] = field(default_factory=Counter)
    down: set[str] = field(default_factory=set)
    """nodes that are booting"""
    stay_off: set[str] = field(default_factory=set)
    """nodes that stay down until they are removed from here"""


@contextmanager
def booting_again(lab: Lab) -> Iterator[Reboots]:
    """Within this context, a node whose container has exited is booted again, with a new boot ID."""
    reboots, end = Reboots(), threading.Event()
    failures: list[BaseException] = []

    def watch() -> None:
        try:
            while not end.wait(_LOOK_SECONDS):
                for node in lab.nodes:
                    if not node.virtual and not _runs(lab, node.name):
                        reboots.down.add(node.name)
                for name in reboots.down - reboots.stay_off:
                    end.wait(_BOOT_SECONDS)
                    machine.stop(lab.place, lab.spec.node(name))  # removes the leftovers of the container
                    lab.start(name)
                    reboots.count[name] += 1
                    reboots.down.remove(name)
        except BaseException as error:  # noqa: BLE001 - raised by the test's own thread
            failures.append(error)

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield reboots
    finally:
        end.set()
        watcher.join()
        if failures:
            raise failures[0]


def _runs(lab: Lab, node: str) -> bool:
    """Whether the init process of the node's container is running."""
    state = lab.place.run / "runc" / node / "state.json"
    try:
        pid = json.loads(state.read_text())["init_process_pid"]
        return (Path("/proc") / str(pid) / "stat").read_text().rpartition(") ")[2][0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False
