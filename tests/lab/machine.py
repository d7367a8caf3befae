"""Boots a node and cuts its power, with its disk and network: a container, or a virtual machine."""

import json
import shutil
import socket
import uuid
from pathlib import Path

from tests.lab import cgroups, disk, memory, network, runc_spec, virtual_machine
from tests.lab.host import run
from tests.lab.place import Place
from tests.lab.spec import Node, Spec
from tests.lab.until import until

BOOT_LIMIT = 60
SSH_PORT = 22
# These are not on the overlay, as containerd cannot create its own overlays on one.
OFF_OVERLAY = {"/var/lib/containerd": "containerd", "/var/lib/kubelet": "kubelet"}
FOLDERS = ("upper", "work", "root", *OFF_OVERLAY.values())


def make_folders(place: Place, node: Node) -> None:
    """Create the directories of a new node."""
    for name in ("root",) if node.virtual else FOLDERS:
        (folder(place, node) / name).mkdir(parents=True)


def folder(place: Place, node: Node) -> Path:
    """The directory with all files of a node."""
    return place.nodes / node.name


def root(place: Place, node: Node) -> Path:
    """The mounted root file system of a node."""
    return folder(place, node) / "root"


def mount(place: Place, node: Node) -> None:
    """Mount the root file system of a node."""
    own = folder(place, node)
    if node.virtual:
        virtual_machine.mount(own, own / "root")
        return
    layers = f"lowerdir={place.rootfs.resolve()},upperdir={own / 'upper'},workdir={own / 'work'}"
    run(["mount", "-t", "overlay", "overlay", "-o", layers, own / "root"])


def start(place: Place, spec: Spec, node: Node) -> None:
    """Boot a node whose root file system is mounted."""
    network.plug(spec, node)
    own = folder(place, node)
    bundle = place.run / node.name
    bundle.mkdir(exist_ok=True)
    if node.virtual:
        virtual_machine.start(own, bundle, node)
        return
    (root(place, node) / runc_spec.BOOT_ID.lstrip("/")).write_text(f"{uuid.uuid4()}\n")
    binds = {inside: own / name for inside, name in OFF_OVERLAY.items()}
    if node.name in spec.memory_limits:
        memory.limit(node.name, spec.memory_limits[node.name])
        binds["/proc/meminfo"] = memory.meminfo(place, node.name)
    namespace = network.NAMESPACES / network.namespace(node.name)
    description = runc_spec.spec(node.name, root(place, node), binds, namespace, cgroups.node(node.name))
    (bundle / "config.json").write_text(json.dumps(description, indent=1))
    # runc's child keeps the output open, so a pipe would never reach EOF
    command = 'exec runc --root "$1" run --detach --bundle "$2" "$3" > "$2/console.log" 2>&1 < /dev/null'
    run(["/bin/sh", "-c", command, "sh", place.run / "runc", bundle, node.name])


def wait_ssh(node: Node) -> None:
    """Wait until the node's ssh server answers."""
    limit = virtual_machine.LIMIT if node.virtual else BOOT_LIMIT
    until(f"ssh on {node.name}", limit, lambda: _silent(node))


def stop(place: Place, node: Node) -> None:
    """Cut the power of a node. Its root file system stays mounted."""
    cgroups.remove(cgroups.node(node.name))
    shutil.rmtree(place.run / "runc" / node.name, ignore_errors=True)
    network.unplug(node.name)


def unmount(place: Place, node: Node) -> None:
    """Unmount the root file system of a node."""
    disk.unmount_all(folder(place, node))


def boot_id(place: Place, node: Node) -> str:
    """The boot ID with which a node was last started."""
    if node.virtual:
        return virtual_machine.boot_id(place.run / node.name)
    return (root(place, node) / runc_spec.BOOT_ID.lstrip("/")).read_text().strip()


def _silent(node: Node) -> str:
    with socket.create_connection((node.address, SSH_PORT), timeout=1) as connection:
        return "" if connection.recv(4) == b"SSH-" else "no ssh greeting"
