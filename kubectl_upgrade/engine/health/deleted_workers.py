"""Stops the run for a worker whose Node was deleted, unless there is evidence that the run has not broken it.

This module collects the facts about such a worker in a `Departure`. `judge_departure` turns them into an *excuse*,
which is the evidence that the run is not at fault, or into the reason why it may be.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from math import inf

from kubectl_upgrade.engine.health.excuses import note_excuses, scope_of
from kubectl_upgrade.engine.health.leaving_workers import WatchedNodes
from kubectl_upgrade.engine.health.node_records import NodeRecords
from kubectl_upgrade.engine.resume.evidence import disrupted_since
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.run.excuse import Excuse
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.excuses.departures import Departure, after_stop, judge_departure
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import NODE, Health, Workload

# where the Events of objects without a namespace are
_EVENTS = "/api/v1/namespaces/default/events"
# the node controller looks for deleted Nodes every 5 s, and only then records that
_EVENT_SECONDS = 10


async def require_no_lost_workers(run: Run, health: Health, scope: Scope) -> None:
    """Raise StepError if a worker's Node is gone without an excuse.

    Workers that are in progress, or have failed in this apply, are left to `require_harmless_departure`.
    """
    planned = {node.name: node.uid for pool in run.plan.pools for node in pool.nodes}
    gone = {name for name, uid in planned.items() if uid not in health.node_uids}
    if not run.plan.managed:  # otherwise the plan itself replaces Nodes
        before = (
            workload for workload, served in scope.baseline.entries.items() if workload.kind == NODE and served.nodes
        )
        gone |= {workload.name for workload in before if workload not in health.instances}
    judged = {excuse.subject for excuse in scope.baseline.excuses}
    names = sorted(name for name in gone - run.working_on - run.failed if str(Workload(NODE, name)) not in judged)
    departures = [await _departure(run, name, replaced=Workload(NODE, name) in health.instances) for name in names]
    await _require_excuses(run, departures, scope)


async def require_harmless_departure(run: Run, name: str, *, replaced: bool, has_recovered: bool = True) -> None:
    """Raise StepError if the Node of this worker, which was in progress, is gone without an excuse.

    `replaced` says that a new Node has its name. If `has_recovered` is False, the worker counts as still disrupted by
    the run even if its steps are done.
    """
    baseline, subject = run.replicas.baseline, str(Workload(NODE, name))
    if baseline and not any(excuse.subject == subject for excuse in baseline.excuses):
        gone = await _departure(run, name, replaced=replaced, has_recovered=has_recovered)
        await _require_excuses(run, [gone], scope_of(run))


async def _require_excuses(run: Run, departures: Sequence[Departure], scope: Scope) -> None:
    """Record the excuses. Raise StepError for the workers that have none; the next apply continues without them."""
    excuses: list[Excuse] = []
    lost = {}
    for gone in departures:
        known = (run.replicas.baseline or scope.baseline).excuses.union(excuses)
        verdict = judge_departure(gone, replace(scope, baseline=replace(scope.baseline, excuses=known)))
        excuses.append(verdict if isinstance(verdict, Excuse) else after_stop(gone))
        if isinstance(verdict, str):
            how = "replaced" if gone.replaced else "deleted"
            lost[gone.name] = f"the Node {gone.name} was {how}, and the run may have broken it: {verdict}"
    await note_excuses(run, *excuses)
    if lost:
        raise StepError(
            "\n".join(lost.values()),
            fix="find out what happened, because other workers get the same change: see the machine's console and "
            f"`kubectl get events --field-selector involvedObject.name={min(lost)}`; then run apply again to continue "
            f"without {some_of(list(lost))}",
        )


async def _departure(run: Run, name: str, *, replaced: bool, has_recovered: bool = True) -> Departure:
    """Collect what the journal, this apply and the Node's Events say about a deleted worker."""
    history, since = run.history, disrupted_since(run, name, also_if_done=not has_recovered)
    watched, events = run.state(WatchedNodes), await _events_of(run, name)
    if name in watched.seen and events is not None and "RemovingNode" not in events:
        await run.world.clock.sleep(_EVENT_SECONDS)
        events = await _events_of(run, name)
    journal_is_partial = bool(history.shared or history.adopted or history.journal.damaged)
    return Departure(
        name=name,
        replaced=replaced,
        disrupted_at=since.timestamp() if since else inf,
        reported_at=_reported_at(run, name),
        journal_is_partial=journal_is_partial,
        was_changed=name in run.state(NodeRecords).touched,
        was_watched=name in watched.seen,
        was_retired=name in watched.leaving,
        released_at=_released_at(run, name, journal_is_partial=journal_is_partial),
        events=events,
    )


def _released_at(run: Run, name: str, *, journal_is_partial: bool) -> float:
    """When the run last uncordoned the node; 0 if it has never cordoned it, and infinite if it may still hold it."""

    def last(step: str, times: Mapping[str, datetime]) -> float:
        ids = ((StepId.parse(text), at) for text, at in times.items())
        return max((at.timestamp() for step_id, at in ids if (step_id.target, step_id.step) == (name, step)), default=0)

    drained, uncordoned = (
        last(DrainNode.NAME, run.history.steps_begun),
        last(UncordonNode.NAME, run.history.steps_ended),
    )
    if uncordoned > drained:
        return uncordoned
    return inf if drained or journal_is_partial else 0


def _reported_at(run: Run, name: str) -> float:
    """When an apply last failed with an error that names the node; 0 if the run has done more to the node since."""
    history, own_name = run.history, re.compile(rf"(?<![\w.-]){re.escape(name)}(?![\w-])")
    reported = max((at for error, at in history.failures.items() if own_name.search(error)), default=None)
    if reported is None:
        return 0
    later = (step for step, began in history.steps_begun.items() if began > reported)
    return 0 if any(StepId.parse(step).target == name for step in later) else reported.timestamp()


async def _events_of(run: Run, name: str) -> dict[str, float] | None:
    """Return the latest Unix time of each reason among the Node's Events, or None if listing them is forbidden."""
    fields = f"involvedObject.kind=Node,involvedObject.name={name}"
    events = await run.api(lambda: unless_forbidden(run.world.cluster.list(_EVENTS, fields=fields), "list events"))
    if isinstance(events, Unknown):
        return None
    times = ((event.get("lastTimestamp") or event.get("eventTime") or "", event.get("reason", "")) for event in events)
    return {reason: datetime.fromisoformat(at).timestamp() for at, reason in sorted(pair for pair in times if pair[0])}
