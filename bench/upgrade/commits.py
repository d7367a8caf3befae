"""Provides the tool as it was at an earlier commit, so that both can be measured on the same cluster."""

import re
import sys
from pathlib import Path

from tests.lab import host
from tests.lab.cache import Cache

REPOSITORY = Path(__file__).parents[2]


def is_commit(way: str) -> bool:
    """Whether this way to upgrade is a commit's hash."""
    return bool(re.fullmatch("[0-9a-f]{7,40}", way))


def revision() -> str:
    """The commit of this checkout."""
    return host.run(["git", "describe", "--always", "--dirty"], cwd=REPOSITORY, check=False).out.strip() or "unknown"


def source_of(commit: str, cache: Cache) -> Path:
    """A directory for PYTHONPATH with the commit's package. It runs with the Python and libraries of this checkout."""

    def make(folder: Path) -> None:
        archive = folder / "source.tar"
        host.run(["git", "archive", "--output", archive, commit, "kubectl_upgrade"], cwd=REPOSITORY)
        host.run(["tar", "--extract", "--file", archive], cwd=folder)
        archive.unlink()
        host.run([sys.executable, "-m", "compileall", "-q", folder])

    return cache.folder("upgrade-cp", {"commit": commit, "python": sys.version}, make)
