"""An operator's state directory in memory. When its process is killed, it keeps what a real one would keep."""

import json
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Protocol

from kubectl_upgrade.model.errors import LockedError
from kubectl_upgrade.model.run.journal_entry import label_of
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.faults import Point, UnplannedError
from kubectl_upgrade.world import Json, KnownNodes, KnownRun
from kubectl_upgrade.world.state.journal import is_completed


@dataclass(slots=True, kw_only=True)
class StoredRun:
    """One run's directory."""

    run: str
    nonce: str
    digest: str
    """of the plan"""
    entries: list[str] = field(default_factory=list)
    finished: bool = False
    kept: dict[str, str] = field(default_factory=dict)
    """files beside the journal, by name"""


class Process(Protocol):
    """The client that uses a directory, and holds its lock until it is killed."""

    killed: bool

    def call(self, point: Point) -> AbstractAsyncContextManager[None]: ...

    def check(self) -> None: ...


class Folder:
    """A state directory on an operator's disk. It outlives the processes that use it."""

    def __init__(self, seed: int, operator: str = "ops") -> None:
        self._id_seed = (seed, operator)
        self.runs: dict[str, list[StoredRun]] = {}
        """by cluster uid, oldest first"""
        self.nodes: dict[str, KnownNodes] = {}
        """by the hash of the CA"""
        self.is_discarded = False
        """in a rehearsal: the user cannot open its files, so they have no paths"""
        self._holders: dict[str, Process] = {}
        self._adopted = 0

    def new_run(self, cluster_uid: str, digest: str) -> StoredRun:
        runs = self.runs.setdefault(cluster_uid, [])
        number = sum(map(len, self.runs.values()))
        run, nonce = (identity.digest(word, *self._id_seed, number)[:32] for word in ("run", "nonce"))
        runs.append(StoredRun(run=run, nonce=nonce, digest=digest))
        return runs[-1]

    def adopt(self, cluster_uid: str, run: str, digest: str) -> StoredRun:
        """Make this run the newest, with a new nonce. Its history stays if it is here."""
        runs = self.runs.setdefault(cluster_uid, [])
        known = next((stored for stored in runs if stored.run == run), None)
        if known is not None:
            runs.remove(known)
        self._adopted += 1
        nonce = identity.digest("nonce", *self._id_seed, "adopted", self._adopted)[:32]
        entries = known.entries if known is not None else []
        runs.append(StoredRun(run=run, nonce=nonce, digest=digest, entries=entries))
        return runs[-1]

    def lock(self, cluster_uid: str, process: Process) -> None:
        """Lock the cluster's directory like flock: a killed process no longer holds the lock."""
        holder = self._holders.get(cluster_uid)
        if holder is not None and not holder.killed:
            raise LockedError("another process here works on this cluster", fix="wait until it has ended")
        self._holders[cluster_uid] = process

    def unlock(self, cluster_uid: str) -> None:
        self._holders.pop(cluster_uid, None)


class MemoryState:
    """The state directory as one client uses it."""

    def __init__(self, process: Process, folder: Folder) -> None:
        self._process = process
        self._folder = folder

    async def remember_nodes(self, ca_hash: str, nodes: KnownNodes) -> None:
        self._folder.nodes[ca_hash] = nodes

    async def last_run(self, cluster_uid: str) -> Sequence[Json]:
        runs = reversed(self._folder.runs.get(cluster_uid, []))
        return next(filter(is_completed, ([*map(json.loads, stored.entries)] for stored in runs)), ())

    async def unfinished(self, cluster_uid: str = "") -> Sequence[KnownRun]:
        async with self._process.call(Point(call="state.unfinished")):
            newest = ((uid, runs[-1]) for uid, runs in sorted(self._folder.runs.items()) if runs)
            return [
                KnownRun(uid, stored.run, stored.nonce, [json.loads(entry) for entry in stored.entries])
                for uid, stored in newest
                if not stored.finished and cluster_uid in {uid, ""}
            ]

    async def begin(self, cluster_uid: str, digest: str) -> MemoryJournal:
        async with self._process.call(Point(call="state.begin")):
            self._folder.lock(cluster_uid, self._process)
            run = self._folder.new_run(cluster_uid, digest)
            return MemoryJournal(self._process, self._folder, cluster_uid, run)

    async def adopt(self, cluster_uid: str, run: str, digest: str) -> MemoryJournal:
        async with self._process.call(Point(call="state.adopt")):
            self._folder.lock(cluster_uid, self._process)
            return MemoryJournal(self._process, self._folder, cluster_uid, self._folder.adopt(cluster_uid, run, digest))

    async def resume(self, cluster_uid: str) -> MemoryJournal | None:
        async with self._process.call(Point(call="state.resume")):
            self._folder.lock(cluster_uid, self._process)
            runs = self._folder.runs.get(cluster_uid, [])
            if not runs or runs[-1].finished:
                self._folder.unlock(cluster_uid)
                return None
            return MemoryJournal(self._process, self._folder, cluster_uid, runs[-1])


class MemoryJournal:
    """The journal of one run."""

    def __init__(self, process: Process, folder: Folder, cluster_uid: str, run: StoredRun) -> None:
        self._process = process
        self._folder = folder
        self._cluster_uid = cluster_uid
        self._run = run
        self._open = True
        self.run = run.run
        self.nonce = run.nonce
        self.digest = run.digest
        self.damaged = ""

    async def append(self, entry: Json) -> None:
        point = Point(call="journal.append", path=label_of(entry))
        async with self._process.call(point):
            self._need_open()
            self._run.entries.append(json.dumps(entry, allow_nan=False))

    async def entries(self) -> Sequence[Json]:
        async with self._process.call(Point(call="journal.entries")):
            self._need_open()
            return [json.loads(entry) for entry in self._run.entries]

    async def keep(self, name: str, text: str) -> str:
        async with self._process.call(Point(call="journal.keep")):
            self._need_open()
            self._run.kept[name] = text
            return "" if self._folder.is_discarded else f"{self._run.run}/{name}"

    async def finish(self) -> None:
        async with self._process.call(Point(call="journal.finish")):
            self._need_open()
            self._run.finished = True

    async def close(self) -> None:
        self._process.check()
        if self._open:
            self._open = False
            self._folder.unlock(self._cluster_uid)

    def _need_open(self) -> None:
        if not self._open:
            raise UnplannedError(f"the journal of run {self.run} was used after close")
