"""A build cache. Each directory is named after the hash of its inputs, and is either complete or absent."""

import fcntl
import hashlib
import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.lab.namespaces import machine_network
from tests.lab.timings import Timings

UNFINISHED = "unfinished-"
LOCKS = "locks"
KEY_LENGTH = 16


def key(inputs: Mapping[str, str]) -> str:
    """Hash all inputs of a build."""
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:KEY_LENGTH]


class Cache:
    """The directory with all build results. Two labs can use it at the same time."""

    def __init__(self, root: Path, timings: Timings) -> None:
        self._root = root
        self._timings = timings
        self.made: list[str] = []

    def folder(self, name: str, inputs: Mapping[str, str], make: Callable[[Path], None]) -> Path:
        """Return the directory for these inputs. If it does not exist, `make` fills a new one."""
        kept = self._root / f"{name}-{key(inputs)}"
        if kept.is_dir():
            return kept
        with self._turn(kept.name):
            if kept.is_dir():  # the other lab has built it meanwhile
                return kept
            with self._timings.part(f"build {name}"), self._unfinished() as unfinished, machine_network():
                make(unfinished)
                unfinished.chmod(0o755)
                unfinished.rename(kept)
        self.made.append(name)
        return kept

    def name(self, kept: Path) -> str:
        """The name by which another build can list this directory or file among its inputs."""
        return str(kept.relative_to(self._root))

    def sweep(self) -> None:
        """Remove the leftovers of killed builds. Builds that are still running are kept."""
        with self._turn("sweep"):
            for left in self._root.glob(UNFINISHED + "*"):
                with suppress(BlockingIOError, FileNotFoundError), _locked(left):
                    shutil.rmtree(left)

    @contextmanager
    def _unfinished(self) -> Iterator[Path]:
        """A new directory, which is locked before `sweep` can see it."""
        with ExitStack() as stack:
            with self._turn("sweep"):
                unfinished = Path(tempfile.mkdtemp(prefix=UNFINISHED, dir=self._root))
                stack.enter_context(_locked(unfinished))
            yield unfinished

    @contextmanager
    def _turn(self, name: str) -> Iterator[None]:
        """Wait for the lock with this name, and hold it."""
        (self._root / LOCKS).mkdir(parents=True, exist_ok=True)
        with (self._root / LOCKS / name).open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Lock the directory until the context ends or the process exits. Raises BlockingIOError if it is locked."""
    opened = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(opened)
