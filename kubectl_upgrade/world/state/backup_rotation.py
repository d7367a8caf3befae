"""The retention of the local copies that `backups save` makes."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.world import BACKUP_SUMS
from kubectl_upgrade.world.state.backup_directory import NodeBackup

# This file marks a backup's directory as one of `backups save`; the copies that `apply` makes do not have it. It
# contains the cluster's UID, because many clusters have the same name.
_MARK = ".on-demand"
# an incomplete copy that was written to more recently may belong to a command that is still running
_ABANDONED_SECONDS = 3600


@contextmanager
def rotated_copy(new: NodeBackup, cluster_uid: str, keep: int | None, notify: Callable[[str], None]) -> Iterator[None]:
    """Surround the download of `new`. If it succeeds, leave `keep` copies of that node; otherwise delete only `new`.

    Without `keep`, all complete copies stay. Each node's copies are counted separately, so a node that is down keeps
    its last ones.
    """
    try:
        new.make()
        (new.folder.parent / _MARK).write_text(cluster_uid)
        now = _written(new.folder)  # a file server's clock may differ from ours
        for written, copy in _copies(new, cluster_uid):
            if not copy.complete and now - written > _ABANDONED_SECONDS:
                _delete(copy.folder)
        yield
        if keep is None:
            return
        # only older ones, so that two commands never delete each other's copies
        own = _written(new.folder)
        older = [copy for written, copy in _copies(new, cluster_uid) if copy.complete and written < own]
        for copy in older[keep - 1 :]:
            _delete(copy.folder)
            notify(f"deleted: {copy.folder}")
    except OSError as error:
        raise StepError(
            f"updating the copies in {new.folder.parents[1]}: {error}",
            fix="check the directory's permissions and free space, then run the command again",
        ) from error
    finally:
        with suppress(OSError):
            if not new.complete:
                _delete(new.folder)


def _copies(new: NodeBackup, cluster_uid: str) -> list[tuple[float, NodeBackup]]:
    """The on-demand copies of the same node and cluster, with the time of their last write, the newest first."""
    copies = []
    for directory in new.folder.parents[1].iterdir():
        with suppress(OSError):  # not ours, or another command has just deleted it
            if not directory.is_symlink() and (directory / _MARK).read_bytes() == cluster_uid.encode():
                copies.append((_written(directory / new.folder.name), NodeBackup(directory / new.folder.name)))
    return sorted(copies, key=lambda pair: pair[0], reverse=True)


def _written(directory: Path) -> float:
    return max((file.stat().st_mtime for file in directory.iterdir()), default=directory.stat().st_mtime)


def _delete(directory: Path) -> None:
    """Delete one node's copy, the checksums first, and the backup's directory if no other node has a copy in it."""
    with suppress(FileNotFoundError):
        (directory / BACKUP_SUMS).unlink(missing_ok=True)
        shutil.rmtree(directory)
        if all(entry.name == _MARK for entry in directory.parent.iterdir()):
            shutil.rmtree(directory.parent)
