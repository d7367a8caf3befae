"""Lists, selects and removes the runs in the state directory. Reading them needs no lock."""

import asyncio
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from kubectl_upgrade.model.errors import LockedError, StepError, UsageError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import last_event, time_of
from kubectl_upgrade.world import Json
from kubectl_upgrade.world.state.directory import DirectoryState
from kubectl_upgrade.world.state.journal import read_entries, read_some_entries

_JOURNAL = "journal.jsonl"
_OUTLINE = journal_event.RunBegins, journal_event.RunEnding, journal_event.RunEnds


@dataclass(frozen=True)
class StoredRun:
    """One run's directory. Another process may be writing to it."""

    cluster_uid: str
    run: str
    folder: Path
    outline: Sequence[Json]
    """the entries of its journal that begin and end the run, and the last one"""
    resumable: bool
    """it has not ended: `apply` continues it"""

    @cached_property
    def entries(self) -> Sequence[Json]:
        """Its whole journal, oldest first. For thousands of nodes, that takes a lot of memory."""
        return read_entries(self.folder / _JOURNAL)

    @cached_property
    def _begins(self) -> journal_event.RunBegins | None:
        return last_event(self.outline, journal_event.RunBegins)

    @property
    def last(self) -> str:
        """The time of the last journal entry (ISO 8601, UTC); empty without entries."""
        return time_of(self.outline[-1]) if self.outline else ""

    @property
    def cluster(self) -> str:
        """The cluster's name, or its uid if the journal does not have the name."""
        if self._begins is None or self._begins.cluster is None:
            return self.cluster_uid
        return self._begins.cluster

    @property
    def to(self) -> str:
        """The target version; empty when the run was interrupted before it began."""
        return self._begins.to if self._begins else ""

    @property
    def plan(self) -> str:
        """The digest of the run's first plan; empty when the run was interrupted before it began."""
        return self._begins.subject if self._begins else ""

    @property
    def plan_text(self) -> str:
        """The text of that plan; empty when the run was interrupted before it began."""
        return self._begins.plan if self._begins else ""

    @property
    def state(self) -> str:
        """`done`, `aborted`, `ended elsewhere`, `not begun` or `unfinished`."""
        if self.resumable:
            return "unfinished"
        if ending := last_event(self.outline, journal_event.RunEnding):
            return ending.subject
        ends = last_event(self.outline, journal_event.RunEnds)
        return "ended elsewhere" if ends and ends.subject == "elsewhere" else "not begun"

    @property
    def kept(self) -> list[Path]:
        """Files with the output of failed steps."""
        return sorted(self.folder.glob("*.txt"))


def stored_runs(root: Path) -> list[StoredRun]:
    """The runs of all clusters, newest first. Raises StepError if the directory cannot be read."""
    unfinished = _unfinished(root)
    try:
        journals = sorted(root.glob(f"*/*/{_JOURNAL}"))
        runs = [
            StoredRun(
                cluster_uid=journal.parent.parent.name,
                run=journal.parent.name,
                folder=journal.parent,
                outline=read_some_entries(journal, *_OUTLINE),
                resumable=journal.parent.name in unfinished,
            )
            for journal in journals
        ]
    except OSError as error:
        raise StepError(f"reading {root}: {error.strerror}", fix="correct its permissions") from error
    return sorted(runs, key=lambda run: run.last, reverse=True)


def _unfinished(root: Path) -> frozenset[str]:
    return frozenset(known.run for known in asyncio.run(DirectoryState(root).unfinished()))


def chosen_run(runs: Sequence[StoredRun], wanted: str) -> StoredRun:
    """The run whose id begins with `wanted`, or the newest; UsageError for no match or several."""
    matches = [run for run in runs if run.run.startswith(wanted)] if wanted else list(runs[:1])
    if len(matches) == 1:
        return matches[0]
    if matches:
        raise UsageError(f"{len(matches)} runs have an id that starts with {wanted}", fix="pass more of the id")
    if not runs:
        raise UsageError(
            "this machine's state directory has no runs yet",
            fix="`apply` starts one; a run that was started on another machine is only listed on that machine. "
            "A rehearsal is not recorded: use `rehearse --report FILE`",
        )
    raise UsageError(f"no run on this machine has an id that starts with {wanted}", fix="`runs` lists them")


def remove(run: StoredRun) -> None:
    """Delete the records of a run that has ended; LockedError when it has not."""
    if run.run in _unfinished(run.folder.parent.parent):
        raise LockedError(f"run {run.run[:8]} has not ended", fix="apply its plan again, or abort it")
    try:
        shutil.rmtree(run.folder)
    except OSError as error:
        raise StepError(f"removing {run.folder}: {error.strerror}", fix="correct its permissions") from error
