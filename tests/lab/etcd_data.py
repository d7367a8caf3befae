"""Fills etcd through the API, with few large objects or with many small ones."""

import base64
import os
import secrets
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from tests.lab.api import Api

NAMESPACE = "lab-data"


@dataclass(frozen=True)
class Shape:
    """A kind of object to fill etcd with."""

    resource: str
    kib: int
    """the size of an object's data; its metadata and etcd's pages add to that"""
    data: Callable[[], dict[str, str]]
    writers: int


def _helm_release() -> dict[str, str]:
    return {"release": base64.b64encode(os.urandom(256 * 1024)).decode()}


def _settings() -> dict[str, str]:
    return {f"setting-{number:04}": secrets.token_hex(26) for number in range(32)}


SHAPES = {"large": Shape("secrets", 256, _helm_release, 3), "small": Shape("configmaps", 2, _settings, 16)}


def fill(api: Api, mib: int, shape: str = "large") -> None:
    """Add objects with this much random data, which cannot be compressed."""
    objects, prefix = SHAPES[shape], f"{shape}-{secrets.token_hex(4)}"
    if not api.get(f"/api/v1/namespaces?fieldSelector=metadata.name%3D{NAMESPACE}")["items"]:
        api.must("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})

    def write(first: int) -> None:
        numbers = range(first, mib * 1024 // objects.kib, objects.writers)
        bodies = ({"metadata": {"name": f"{prefix}-{number}"}, "data": objects.data()} for number in numbers)
        api.create_all(f"/api/v1/namespaces/{NAMESPACE}/{objects.resource}", bodies)

    with ThreadPoolExecutor(objects.writers) as pool:
        list(pool.map(write, range(objects.writers)))
