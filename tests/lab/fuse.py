"""Builds and starts the FUSE servers in files/, each of which serves a single file.

They run outside the nodes, so they also answer when a node thrashes.
"""

from pathlib import Path

from tests.lab import cgroups, disk
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.until import until

START_LIMIT = 30


def serve(cache: Cache, server: str, group: str, file: Path, *arguments: object) -> None:
    """Start a server in a new cgroup, and wait until it has mounted the file."""
    log = file.with_suffix(".log")
    file.parent.mkdir(exist_ok=True)
    file.touch()
    cgroups.start(group, log, [str(word) for word in (_build(cache, server), file, *arguments)])
    until(server, START_LIMIT, lambda: "" if file in disk.mounts(file.parent) else f"not mounted: {log.read_text()}")


def _build(cache: Cache, server: str) -> Path:
    source = Path(__file__).with_name("files") / f"{server}.c"

    def compile_into(directory: Path) -> None:
        run(["gcc", "-O2", "-o", directory / server, source, "-lfuse3"])

    return cache.folder(server, {"source": source.read_text()}, compile_into) / server
