"""Fills etcd through the API, with few large objects or with many small ones."""

import base64
import os
import secrets
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from tests.lab.api import Api
from tests.lab.lab import Lab

NAMESPACE = "lab-data"
UNIT = "lab-etcd-cache"
TOUCH_PAGES = """
import mmap, pathlib, time
database, mapped = pathlib.Path("/var/lib/etcd/member/snap/db"), None
while True:
    status = database.stat()
    if mapped != (status.st_ino, status.st_size):
        with database.open() as file:
            pages, mapped = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ), (status.st_ino, status.st_size)
    available = int(pathlib.Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]) * 1024
    if available > len(pages):
        pages[:: mmap.PAGESIZE]
    time.sleep(0.5)
"""


@dataclass(frozen=True)
class Shape:
    """A kind of object to fill etcd with."""

    resource: str
    kib: int
    """the size of an object's data; its metadata and etcd's pages add to that"""
    fields: Callable[[], dict[str, object]]
    writers: int


def _helm_release() -> dict[str, object]:
    return {"data": {"release": base64.b64encode(os.urandom(256 * 1024)).decode()}}


def _pending_pod() -> dict[str, object]:
    """Three components keep every pod in memory, so pods cost more than other small objects."""
    env = [{"name": f"SETTING_{number}", "value": secrets.token_hex(20)} for number in range(28)]
    return {"spec": {"schedulerName": "nobody", "containers": [{"name": "app", "image": "app", "env": env}]}}


SHAPES = {"large": Shape("secrets", 256, _helm_release, 3), "small": Shape("pods", 4, _pending_pod, 16)}


def keep_cached(lab: Lab) -> None:
    """Keep etcd's database in the page cache of nodes with a slow disk, as long as it fits, until they reboot.

    Some machines evict idle pages even though they have free memory. Every compaction then reads the database from
    the disk page by page, and blocks writes for minutes.
    """
    start = f"systemd-run --quiet --unit={UNIT} -p Restart=always -p RestartSec=3 python3 /run/{UNIT}.py"
    script = f"cat >/run/{UNIT}.py <<'END'{TOUCH_PAGES}END\nsystemctl is-active {UNIT} || {start}"
    for node in lab.spec.control_plane_nodes:
        if node.name in lab.spec.with_own_disk:
            lab.run(node.name, script)


def fill(api: Api, mib: int, shape: str = "large") -> None:
    """Add objects with this much random data, which cannot be compressed."""
    objects, prefix = SHAPES[shape], f"{shape}-{secrets.token_hex(4)}"
    if not api.get(f"/api/v1/namespaces?fieldSelector=metadata.name%3D{NAMESPACE}")["items"]:
        api.must("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})

    def write(first: int) -> None:
        numbers = range(first, mib * 1024 // objects.kib, objects.writers)
        bodies = ({"metadata": {"name": f"{prefix}-{number}"}, **objects.fields()} for number in numbers)
        api.create_all(f"/api/v1/namespaces/{NAMESPACE}/{objects.resource}", bodies)

    with ThreadPoolExecutor(objects.writers) as pool:
        list(pool.map(write, range(objects.writers)))
