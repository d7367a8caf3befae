"""Finds a run that another client started, to resume it or to end it.

A run holds the *lock*, a Lease in the cluster, and has a *fence*, a file on each node that it works on. Both have an
*epoch*, a number that a takeover raises to shut out the previous client.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.engine.remote.fences import available_run_records, run_records
from kubectl_upgrade.engine.remote.reboots import wait_for_rebooting
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, unanswered
from kubectl_upgrade.model.errors import ApiError, LockedError, UsageError
from kubectl_upgrade.model.names import TYPED_RUN_ID
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.steps.targets import Worker, machine
from kubectl_upgrade.world import World


@dataclass(frozen=True, slots=True)
class FoundRun:
    """A run that can be taken over."""

    run: str
    """32 hexadecimal digits"""
    epoch: int
    """the epoch to claim: higher than all that were found"""
    holder: lock.Holder | None
    """content of the lock; None if there is no lock, or no API server to ask"""
    offline: bool
    """the API server is unavailable, so the run is known only from its fences"""
    everywhere: bool
    """every control plane that was asked has its fence"""


async def find_run(world: World, plan: Plan, wanted: str, without: frozenset[str] = frozenset()) -> FoundRun:
    """Look for the run in the lock and on every control plane, and on the workers if neither has it. Changes nothing.

    UsageError if there is no such run, LockedError if there is another one, PlanError if it started with another plan.
    AccessError if a control plane that is not in `without` is unreachable, because it could not be fenced.
    """
    if not re.fullmatch(TYPED_RUN_ID, wanted):
        raise UsageError(f"{wanted!r} is not a run id", fix="pass the 8 or 32 hex digits that `status` prints")
    offline = False
    held: lock.Holder | None = None
    try:
        held = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    except ApiError as error:
        if not unanswered(error):
            raise
        offline = True
    if held is not None and not held.run.startswith(wanted):
        raise lock.locked_error(held)
    if held is not None:
        await wait_for_rebooting(world, plan, {held.step: world.clock.now()})
    records = await run_records(world, plan, without)
    left: Mapping[str, RunRecord] = {}
    if held is None and not offline and not _matching_runs(records, wanted):
        # A run that was ended without a worker may be left there alone.
        workers = [machine(t) for t in node_targets(plan) if isinstance(t, Worker) and t.name not in without]
        left = await available_run_records(world, workers)
    run = held.run if held is not None else _only_match({**records, **left}, wanted)
    for name, record in records.items():
        if record.run not in {"", run}:
            raise LockedError(
                f"{name} is held by another run, {record.run[:8]}",
                fix=f"end that run where it was started, or with `kubectl upgrade-cp abort --run {record.run[:8]} "
                f"PLAN`; to end this run without {name}: `kubectl upgrade-cp abort --run {wanted[:8]} PLAN "
                f"--without {name}`",
            )
    if held is not None:
        require_plan_of_lock(held, plan)
    seen = [record.epoch for record in {**records, **left}.values() if record.run == run]
    everywhere = all(record.run == run for record in records.values())
    return FoundRun(run, 1 + max([*seen, held.epoch if held is not None else 0]), held, offline, everywhere)


def _matching_runs(records: Mapping[str, RunRecord], wanted: str) -> set[str]:
    return {record.run for record in records.values() if record.run.startswith(wanted)}


def _only_match(records: Mapping[str, RunRecord], wanted: str) -> str:
    matches = _matching_runs(records, wanted)
    if len(matches) != 1:
        raise UsageError(
            f"there is no run {wanted[:8]} on this cluster: it has neither the lock nor a fence",
            fix="see `status`; without --take-over, apply starts a new run",
        )
    return matches.pop()


def require_plan_of_lock(held: lock.Holder, plan: Plan) -> None:
    """PlanError unless the lock's run started with this plan."""
    if held.plan != digest(plan):
        raise lock.another_plan(held.run, held.plan, digest(plan))


def require_plan_of_journal(history: History, plan: Plan, typed: ApplyCommand | None = None) -> None:
    """PlanError unless the run started with this plan. If its journal is lost, the digest stored beside it decides."""
    begun_with = history.digest or history.journal.digest
    if begun_with != digest(plan):
        recorded = history.last_apply.command.with_choices_of(typed) if history.plan else None
        raise lock.another_plan(history.journal.run, begun_with, digest(plan), recorded=recorded)
