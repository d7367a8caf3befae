"""The state directory on the operator's machine. It has a lock for each cluster and a directory for each run."""

import asyncio
import fcntl
import json
import os
import re
import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

from platformdirs.unix import Unix

from kubectl_upgrade.model.errors import LockedError, PlanError, StepError, UsageError
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Journal, Json, KnownNodes, KnownRun, Machine, State
from kubectl_upgrade.world.ownership import is_ours
from kubectl_upgrade.world.state.journal import JournalFile, is_completed, read_entries, sync

_RUN = re.compile(r"[0-9a-f]{32}")
_NOTHING_DONE = "nothing was done"
_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def default_root() -> Path:
    """$XDG_STATE_HOME/upgrade-cp or ~/.local/state/upgrade-cp, also on macOS."""
    return Unix("upgrade-cp").user_state_path


def private_directory(root: Path) -> Path:
    """Create the directory for this user only. Raises UsageError if others own it or can write to it."""
    root.parent.mkdir(parents=True, exist_ok=True)
    with suppress(FileExistsError):
        root.mkdir(mode=0o700)
    _require_own_directory(root)
    return root


def _require_own_directory(root: Path) -> None:
    """Raise UsageError if others can write to the directory, because we trust its records of runs."""
    if not is_ours(root.stat()):
        raise UsageError(
            f"the state directory {root} is owned by another user or writable by others; {_NOTHING_DONE}",
            "fix that (chmod 700), or set XDG_STATE_HOME to a directory that you own",
        )


class DirectoryState(State):
    """ROOT/CLUSTER-UID/{lock, unfinished, RUN/{run.json, journal.jsonl}}, accessible to this user only.

    `unfinished` names the run that may be resumed: the newest one that has not finished.
    ROOT/nodes-CA.json has the nodes of a cluster. Its CA identifies it, because the uid is unknown without the API.
    """

    def __init__(self, root: Path) -> None:
        self._root = root

    async def begin(self, cluster_uid: str, digest: str) -> DirectoryJournal:
        return await asyncio.to_thread(self._begin, cluster_uid, digest)

    async def adopt(self, cluster_uid: str, run: str, digest: str) -> DirectoryJournal:
        return await asyncio.to_thread(self._begin, cluster_uid, digest, run)

    async def resume(self, cluster_uid: str) -> DirectoryJournal | None:
        return await asyncio.to_thread(self._resume, cluster_uid)

    async def unfinished(self, cluster_uid: str = "") -> Sequence[KnownRun]:
        return await asyncio.to_thread(self._unfinished, cluster_uid)

    async def last_run(self, cluster_uid: str) -> Sequence[Json]:
        return await asyncio.to_thread(self._last_run, cluster_uid)

    async def remember_nodes(self, ca_hash: str, nodes: KnownNodes) -> None:
        roles = {"controlPlanes": nodes.control_planes, "workers": nodes.workers}
        text = json.dumps(
            {role: {machine.name: machine.address for machine in machines} for role, machines in roles.items()}
        )
        with suppress(OSError, UsageError):
            private_directory(self._root)
            await asyncio.to_thread(_write, self._nodes_file(ca_hash), text)

    def remembered_nodes(self, ca_hash: str) -> tuple[KnownNodes, datetime] | None:
        """The nodes, and when they were saved. None if the file is missing or damaged."""
        file = self._nodes_file(ca_hash)
        with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
            _require_own_directory(self._root)
            saved = json.loads(file.read_text())
            roles = (tuple(Machine(*pair) for pair in saved[role].items()) for role in ("controlPlanes", "workers"))
            return KnownNodes(*roles), datetime.fromtimestamp(file.stat().st_mtime, UTC)
        return None

    def _nodes_file(self, ca_hash: str) -> Path:
        return self._root / f"nodes-{ca_hash[-32:]}.json"

    def _unfinished(self, cluster_uid: str) -> Sequence[KnownRun]:
        known: list[KnownRun] = []
        with _explain_errors(self._root, _NOTHING_DONE):
            paths = [self._cluster(cluster_uid)] if cluster_uid else self._root.glob("*")
            clusters = sorted(path for path in paths if path.is_dir())  # bug reports are files in the same directory
            if clusters:
                _require_own_directory(self._root)
            for cluster in clusters:
                folder = _unfinished_run(cluster)
                if folder is not None:
                    entries = read_entries(folder / "journal.jsonl")
                    known.append(KnownRun(cluster.name, folder.name, _nonce(folder / "run.json"), entries))
        return known

    def _last_run(self, cluster_uid: str) -> Sequence[Json]:
        with suppress(OSError, UsageError):
            _require_own_directory(self._root)
            files = self._cluster(cluster_uid).glob("*/journal.jsonl")
            newest_first = sorted(files, key=lambda file: file.stat().st_mtime, reverse=True)
            return next(filter(is_completed, map(read_entries, newest_first)), ())
        return ()

    def _begin(self, cluster_uid: str, digest: str, run: str = "") -> DirectoryJournal:
        """Start a new run, or adopt `run`. The nonce is always new."""
        cluster = self._cluster(cluster_uid)
        with _explain_errors(cluster, _NOTHING_DONE), _released_on_error(self._lock(cluster)) as lock:
            adopted, run = bool(run), run or secrets.token_hex(16)
            folder = cluster / run
            folder.mkdir(mode=0o700, exist_ok=adopted)
            about = {"run": run, "nonce": secrets.token_hex(16), "digest": digest}
            _write(folder / "run.json", json.dumps(about))
            lines = JournalFile(folder / "journal.jsonl")
            _write(cluster / "unfinished", run)
            return DirectoryJournal(folder, lock, lines)

    def _resume(self, cluster_uid: str) -> DirectoryJournal | None:
        cluster = self._cluster(cluster_uid)
        with _explain_errors(cluster, _NOTHING_DONE):
            if not (cluster / "unfinished").exists():
                return None
            _require_own_directory(self._root)
        with _explain_errors(cluster, _NOTHING_DONE), _released_on_error(self._lock(cluster)) as lock:
            folder = _unfinished_run(cluster)
            if folder is None:
                os.close(lock)
                return None
            return DirectoryJournal(folder, lock, JournalFile(folder / "journal.jsonl"))

    def _cluster(self, cluster_uid: str) -> Path:
        if not _UID.fullmatch(cluster_uid):
            raise PlanError(
                f"opening the state directory: {cluster_uid!r} is not a cluster's uid", "create the plan again"
            )
        return self._root / cluster_uid

    def _lock(self, cluster: Path) -> int:
        """Lock the cluster's directory until the returned descriptor is closed."""
        private_directory(cluster.parent)
        cluster.mkdir(mode=0o700, exist_ok=True)
        lock = os.open(cluster / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            holder = os.read(lock, 20).decode(errors="replace").strip() or "unknown"
            os.close(lock)
            raise LockedError(
                f"opening {cluster}: process {holder} on this machine is already working on this cluster",
                f"wait for it to finish, or inspect it: ps -fp {holder}",
            ) from None
        os.truncate(lock, 0)
        os.write(lock, f"{os.getpid()}\n".encode())
        return lock


class DirectoryJournal(Journal):
    """One run's directory. It stays locked until close()."""

    def __init__(self, folder: Path, lock: int, lines: JournalFile) -> None:
        about = _read_run_file(folder / "run.json")
        self.run, self.nonce, self.digest = about["run"], about["nonce"], about["digest"]
        self.damaged = str(lines.set_aside or "")
        self.folder = folder
        self._lock = lock
        self._lines = lines

    async def append(self, entry: Json) -> None:
        with _explain_errors(self.folder, "nothing new was started, and the nodes keep a record of what was done"):
            await asyncio.to_thread(self._lines.append, entry)

    async def keep(self, name: str, text: str) -> str:
        path = self.folder / name
        with _explain_errors(path, "this file is lost"):
            await asyncio.to_thread(_write, path, text)
        return str(path)

    async def entries(self) -> Sequence[Json]:
        return self._lines.entries

    async def finish(self) -> None:
        def forget() -> None:
            (self.folder.parent / "unfinished").unlink(missing_ok=True)
            sync(self.folder.parent)

        with _explain_errors(self.folder, "the run itself has succeeded"):
            await asyncio.to_thread(forget)

    async def close(self) -> None:
        if self._lock >= 0:
            self._lines.close()
            os.close(self._lock)
            self._lock = -1


def _unfinished_run(cluster: Path) -> Path | None:
    """The directory of the run that can be resumed; None if it has finished or was deleted in the meantime."""
    with suppress(FileNotFoundError):
        run = (cluster / "unfinished").read_text()
        if not _RUN.fullmatch(run):
            raise StepError(
                f"reading {cluster / 'unfinished'}: {run!r} is not a run's id",
                "`kubectl -n kube-system get lease upgrade-cp -o yaml` shows the run: write its id into that file",
            )
        if (cluster / run / "run.json").exists():
            return cluster / run
    return None


def _read_run_file(path: Path) -> dict[str, str]:
    try:
        about = json.loads(path.read_text())
        return {name: str(about[name]) for name in ("run", "nonce", "digest")}
    except (ValueError, KeyError, TypeError) as error:
        raise StepError(
            f"reading {path}: it is damaged ({parse_failure(error)})",
            f"take the run over: kubectl upgrade-cp apply PLAN --take-over {path.parent.name[:8]}",
        ) from error


def _nonce(path: Path) -> str:
    with suppress(StepError):
        return _read_run_file(path)["nonce"]
    return ""


def _write(path: Path, text: str) -> None:
    """Replace a small file atomically and durably. Only its owner can read it."""
    new = path.with_name(f"{path.name}.new")
    new.unlink(missing_ok=True)
    file = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(file, "w") as stream:
        stream.write(text)
        stream.flush()
        os.fsync(file)
    new.replace(path)
    sync(path.parent)


@contextmanager
def _released_on_error(lock: int) -> Iterator[int]:
    try:
        yield lock
    except BaseException:
        os.close(lock)
        raise


@contextmanager
def _explain_errors(folder: Path, consequence: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StepError(
            f"writing to {folder}: {error.strerror}; {consequence}",
            "free some disk space or correct the permissions (or set XDG_STATE_HOME), then run the command again",
        ) from error
