"""The first lines of `status`: the run's state, the reason for it, how many nodes are done, and what to type."""

from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import lru_cache
from shlex import quote
from typing import Literal

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.last_apply import LastApply
from kubectl_upgrade.model.errors import ApiError, PlanError
from kubectl_upgrade.model.names import PLAN_REPAIR, PROBE_PATH, REPAIR_RUN_SUFFIX
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planfile.stages.targets import last_changes
from kubectl_upgrade.world import World

type State = Literal["none", "running", "paused", "waiting", "failed", "aborting", "unknown"]

# `apply` renews the Lease of its availability probe every second; this allows for slow writes and for clock skew
_ALIVE_SECONDS = 30
_WHEN = {
    "running": "if apply is no longer running, ",
    "unknown": "if apply is no longer running, ",
    "waiting": "when the window is open, ",
    "failed": "once the cause is fixed, ",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """docs/reference/output.md describes the fields."""

    state: State
    reason: str = ""
    since: str = ""
    nodes_done: int | None = None
    nodes_planned: int | None = None
    advice: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What `status` has found of a run."""

    run: str
    api_answers: bool
    held: lock.Holder | None
    journal: JournalState | None
    """set if this machine can resume the run"""
    file: str
    """the run's plan file, if the operator has named it"""

    @property
    def plan(self) -> Plan | None:
        """The plan in the run's journal, unless the run is a repair."""
        if self.journal and self.journal.plan and not self.run.endswith(REPAIR_RUN_SUFFIX):
            return _load(self.journal.plan)
        return None


@lru_cache(maxsize=1)  # `status --watch` asks every few seconds
def _load(text: str) -> Plan | None:
    with suppress(PlanError):  # a later release may have written it
        return load_unchecked(text.encode(), "the run's plan")
    return None


async def answer_of(world: World, evidence: Evidence) -> Answer:
    """Interpret the evidence. A state that it does not prove is `unknown`."""
    if not evidence.run:
        if evidence.api_answers:
            return Answer(state="none", advice=("to start a run: kubectl upgrade-cp plan",))
        reason = "the lock cannot be read without the API, and no node that answers is held by a run"
        return Answer(state="unknown", reason=reason, advice=(f"if the API stays unavailable: {PLAN_REPAIR}",))
    last, progress = _last_apply(evidence), _progress(evidence)
    answer = Answer(state=last.state, reason=last.reason, since=last.ended)
    if any(record and record.ending == "aborted" for record in (evidence.held, evidence.journal)):
        answer = Answer(state="aborting", reason=lock.ABORTING)
    elif last.state == "running":
        answer = await _without_stop(world, evidence)
    if progress:
        answer = replace(answer, nodes_done=progress.done, nodes_planned=progress.planned)
    return replace(answer, advice=_advice(evidence, answer.state, resumable=last.resumable))


def _last_apply(evidence: Evidence) -> LastApply:
    """Return how the last apply ended, from the lock if possible. Otherwise the local journal may have recorded it."""
    held = evidence.held
    if held and held.last_apply and held.last_apply.state != "running":
        return held.last_apply
    campaign = held.campaign if held else None
    if campaign and campaign.state != "manual" and campaign.at:
        return LastApply(state=campaign.state, reason=campaign.message)
    return evidence.journal.last_apply if evidence.journal else LastApply()


async def _without_stop(world: World, evidence: Evidence) -> Answer:
    """Decide between `running` and `unknown` for an apply that has recorded no stop.

    A client that is killed records nothing, so only a recent write proves that it is running.
    """
    held = evidence.held
    if held is None:
        why = "the run holds nodes, but no lock" if evidence.api_answers else "the lock cannot be read without the API"
        return Answer(state="unknown", reason=f"apply may be running or may have stopped: {why}")
    seen = await _last_seen(world)
    if seen and abs((world.clock.now() - seen).total_seconds()) <= _ALIVE_SECONDS:
        activity = held.progress.activity if held.progress else ""
        return Answer(state="running", reason=activity or f"working on {held.step or 'its first step'}")
    if seen:
        silence = f"apply has recorded no stop, but was last seen at {seen.isoformat(timespec='seconds')}"
        return Answer(state="unknown", reason=f"{silence}, so it may have been interrupted")
    return Answer(state="unknown", reason="apply has recorded no stop, so it is either running or was interrupted")


async def _last_seen(world: World) -> datetime | None:
    """Return when apply last renewed its availability probe's Lease, or None if that is missing or unreadable."""
    with suppress(ApiError, KeyError, TypeError, ValueError):
        return datetime.fromisoformat((await world.cluster.get(PROBE_PATH))["spec"]["renewTime"])
    return None


def _progress(evidence: Evidence) -> lock.Progress | None:
    """Return how many nodes are done, from the lock or the journal, whichever counts more.

    The lock may lack the last node of a killed client, and a new journal lacks the nodes before its takeover.
    """
    known = [evidence.held.progress] if evidence.held and evidence.held.progress else []
    if evidence.journal and evidence.plan:
        targets = last_changes(evidence.plan)
        known.append(lock.Progress(evidence.journal.count_done(targets), len(targets)))
    return max(known, key=lambda progress: progress.done, default=None)


def _advice(evidence: Evidence, state: State, *, resumable: bool) -> tuple[str, ...]:
    """Return the commands that follow, continue or end the run, each with its purpose."""
    own = evidence.journal.last_apply.command if evidence.journal else None
    command = (
        evidence.held.command_to_continue(own) if evidence.held else own or ApplyCommand(take_over=evidence.run[:8])
    )
    command = replace(command, file=evidence.file or command.file)
    purpose = "if abort is no longer running, to finish it" if state == "aborting" else "to end the run"
    end = f"{purpose}: kubectl upgrade-cp abort"
    if own is None:
        end += f" --run {evidence.run[:8]} {quote(command.file)}"
    if state == "aborting" or not resumable:
        return (end,)
    how = "its operator can continue; to take it over instead" if command.take_over else "to continue"
    resume = f"{_WHEN.get(state, '')}{how}: {command}"
    if state == "running":
        return "to follow it: kubectl upgrade-cp status --watch", resume
    if own is None and not (evidence.held and evidence.held.last_apply):
        return resume, "its flags, such as --only and --backup-to, are not known here, so add them", end
    return resume, end
