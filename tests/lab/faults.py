"""Faults for test clusters. Each is a context manager that repairs the fault on exit."""

import shlex
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from tests.lab import disk, network, services, slow_disk
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.until import until

UNIT = "lab-apt-lock"
HOLD = """
cat > /run/lab-apt-lock.py <<'END'
import fcntl, pathlib, signal
names = ("/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/apt/lists/lock")
files = [open(name, "w") for name in names]
for file in files:
    fcntl.lockf(file, fcntl.LOCK_EX)
pathlib.Path("/run/lab-apt-lock.held").touch()
signal.pause()
END
"""
FILL = """
set -eu
mkdir -p "$folder"
size=$(( $(du -sk --apparent-size "$folder" | cut -f1) + 256 ))
mount -t tmpfs -o size=${size}k,mode=$(stat -c %a "$folder") full /mnt
cp -a "$folder/." /mnt/
mount --bind /mnt "$folder"
umount /mnt
dd if=/dev/zero of="$folder/.full" bs=4k 2>/dev/null || true
"""
HOG = """
import mmap, sys
blocks = []
for mib in sys.stdin:
    blocks.append(mmap.mmap(-1, int(mib) << 20, mmap.MAP_PRIVATE | mmap.MAP_POPULATE))
    print(flush=True)
"""
STUCK = "lab-stuck"
LIMIT = 60


@contextmanager
def network_cut(lab: Lab, node: str) -> Iterator[None]:
    """Disconnect a node from the network."""
    network.cut(lab.spec.node(node).name)
    try:
        yield
    finally:
        network.mend(node)


@contextmanager
def ssh_cut(lab: Lab, node: str) -> Iterator[None]:
    """Block ssh from this machine to a node. The node and its cluster do not notice."""
    address = lab.spec.node(node).address
    network.swallow_ssh(address)
    try:
        yield
    finally:
        network.let_ssh_through(address)


@contextmanager
def powered_off(lab: Lab, node: str) -> Iterator[None]:
    """Cut the power of a node. It boots again at the end."""
    lab.stop(node)
    try:
        yield
    finally:
        lab.start(node)


def reboot(lab: Lab, node: str) -> None:
    """Cut the power of a node and boot it again. It gets a new boot ID."""
    with powered_off(lab, node):
        pass


def kill(lab: Lab, node: str, program: str) -> None:
    """Kill all processes with this name on a node. systemd or the kubelet may restart them."""
    lab.run(node, f"pkill -KILL -x {program}")


@contextmanager
def full_disk(lab: Lab, node: str, folder: str) -> Iterator[None]:
    """Simulate a full disk by mounting a small, full file system over a directory. Later changes to it are lost."""
    new = lab.run(node, f"test -d {folder}", check=False).code
    lab.run(node, f"folder={folder}\n{FILL}")
    try:
        yield
    finally:
        lab.run(node, f"umount --lazy {folder}; {f'rmdir {folder}' if new else ''}")


@contextmanager
def no_room(lab: Lab) -> Iterator[None]:
    """Fill the disk that all nodes share."""
    filler = lab.place.disk / "filler"
    try:
        disk.fill(filler)
        yield
    finally:
        filler.unlink()


@contextmanager
def disk_stalled(lab: Lab, node: str) -> Iterator[None]:
    """Let all requests to a node's own disk wait. Whatever uses its files may hang meanwhile, also on this machine."""
    slow_disk.stall(lab.spec.node(node).name)
    try:
        yield
    finally:
        slow_disk.release(node)


@contextmanager
def memory_hog(lab: Lab, node: str) -> Iterator[Callable[[int], None]]:
    """Start a process on a node with a memory limit. Each call of the yielded function grows it by that many MiB."""
    if node not in lab.spec.memory_limits:
        raise LabError(f"{node} has no memory limit, so the process would take the whole machine's memory")
    argv = [*lab.ssh.argv(node), shlex.join(["python3", "-c", HOG])]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:

        def allocate(mib: int) -> None:
            assert process.stdin
            assert process.stdout
            process.stdin.write(b"%d\n" % mib)
            if not process.stdout.readline():
                raise LabError(f"the process that takes memory on {node} has exited")

        yield allocate
    if process.returncode:
        raise LabError(f"the process that takes memory on {node} exited with code {process.returncode}")


@contextmanager
def apt_locked(lab: Lab, node: str) -> Iterator[None]:
    """Lock apt and dpkg, as an unattended upgrade does."""
    lab.run(node, f"{HOLD}\nsystemd-run --quiet --collect --unit={UNIT} python3 /run/lab-apt-lock.py")
    try:
        until(f"apt's lock on {node}", LIMIT, lambda: lab.run(node, "test -e /run/lab-apt-lock.held").out)
        yield
    finally:
        lab.run(node, f"systemctl stop {UNIT}; rm /run/lab-apt-lock.*")


@contextmanager
def service_stopped(lab: Lab, name: str) -> Iterator[None]:
    """Stop one of the lab's services, named by a constant such as services.REGISTRY."""
    services.stop(name)
    try:
        yield
    finally:
        services.start(lab.place, lab.spec, name)


@contextmanager
def immovable_workload(lab: Lab, node: str) -> Iterator[None]:
    """Run a pod on a node that its PodDisruptionBudget protects from eviction."""
    for path, body in _stuck_objects(lab, node).items():
        lab.api.must("POST", path, body)
    try:
        until("the immovable pod", LIMIT, lambda: _not_running(lab))
        yield
    finally:
        for path in _stuck_objects(lab, node):
            lab.api.must("DELETE", f"{path}/{STUCK}")


def _stuck_objects(lab: Lab, node: str) -> dict[str, dict[str, Any]]:
    label = {"app": STUCK}
    pause = lab.run(node, "grep -o 'registry.k8s.io/pause:[0-9.]*' /etc/containerd/config.toml").out.strip()
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": node},
        "tolerations": [{"operator": "Exists", "effect": "NoSchedule", "key": "node-role.kubernetes.io/control-plane"}],
        "containers": [{"name": "pause", "image": pause}],
    }
    template = {"metadata": {"labels": label}, "spec": pod}
    return {
        "/apis/policy/v1/namespaces/default/poddisruptionbudgets": {
            "metadata": {"name": STUCK},
            "spec": {"maxUnavailable": 0, "selector": {"matchLabels": label}},
        },
        "/apis/apps/v1/namespaces/default/deployments": {
            "metadata": {"name": STUCK},
            "spec": {"replicas": 1, "selector": {"matchLabels": label}, "template": template},
        },
    }


def _not_running(lab: Lab) -> str:
    pods = lab.api.get(f"/api/v1/namespaces/default/pods?labelSelector=app%3D{STUCK}")["items"]
    return "" if any(pod["status"]["phase"] == "Running" for pod in pods) else f"{len(pods)} pods, none running"
