"""Stops the run for a worker whose Node was deleted, unless there is evidence that the run has not broken it."""

from __future__ import annotations

import re
from datetime import datetime
from math import inf

from kubectl_upgrade.engine.gates.excused import note_excuse, scope_of
from kubectl_upgrade.engine.on_nodes.evidence import disrupted_since
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.excuse import Excuse
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.workloads.excuses.departures import Departure, after_stop, judge_departure
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import NODE, Health, Workload

# where the Events of objects without a namespace are
_EVENTS = "/api/v1/namespaces/default/events"


async def require_no_lost_workers(run: Run, health: Health, scope: Scope) -> None:
    """Judge every worker that is gone. One that is in progress, or has failed in this apply, has its own task."""
    planned = {node.name: node.uid for pool in run.plan.pools for node in pool.nodes}
    gone = {name for name, uid in planned.items() if uid not in health.node_uids}
    if not run.plan.managed:  # otherwise the plan itself replaces Nodes
        before = (one for one, served in scope.baseline.served.items() if one.kind == NODE and served.nodes)
        gone |= {one.name for one in before if one not in health.instances}
    judged = {one.subject for one in scope.baseline.excuses}
    for name in sorted(gone - run.working_on - run.failed):
        if str(node := Workload(NODE, name)) not in judged:
            await require_harmless_departure(run, name, replaced=node in health.instances, scope=scope)


async def require_harmless_departure(run: Run, name: str, *, replaced: bool, scope: Scope | None = None) -> None:
    """Record the excuse for a worker that is gone. Without one, raise StepError; the next apply then continues."""
    baseline, subject = run.replicas.baseline, str(Workload(NODE, name))
    if baseline is None or any(one.subject == subject for one in baseline.excuses):
        return
    since = disrupted_since(run, name)
    gone = Departure(
        name=name,
        replaced=replaced,
        disrupted_at=since.timestamp() if since else inf,
        reported_at=_reported_at(run, name),
        events=await _events_of(run, name),
    )
    # without the whole journal, any worker may have been in progress
    scope = (scope or scope_of(run)) if run.history.is_complete else scope_of(run, touched=None)
    verdict = judge_departure(gone, scope)
    await note_excuse(run, verdict if isinstance(verdict, Excuse) else after_stop(gone))
    if isinstance(verdict, str):
        raise StepError(
            f"the Node {name} was {'replaced' if replaced else 'deleted'}, and the run may have broken it: {verdict}",
            fix=f"find out what happened to it, because other workers get the same change: see `kubectl get events "
            f"--field-selector involvedObject.name={name}` and the machine's console; then run apply again to "
            "continue without it",
        )


def _reported_at(run: Run, name: str) -> float:
    """When an apply last failed with an error that names the node; 0 if the run has done more to the node since."""
    history, own_name = run.history, re.compile(rf"(?<![\w.-]){re.escape(name)}(?![\w-])")
    reported = max((at for error, at in history.failures.items() if own_name.search(error)), default=None)
    if reported is None:
        return 0
    later = (step for step, began in history.steps_begun.items() if began > reported)
    return 0 if any(StepId.parse(step).target == name for step in later) else reported.timestamp()


async def _events_of(run: Run, name: str) -> dict[str, float] | None:
    fields = f"involvedObject.kind=Node,involvedObject.name={name}"
    events = await run.api(lambda: unless_forbidden(run.world.cluster.list(_EVENTS, fields=fields), "list events"))
    if isinstance(events, Unknown):
        return None
    times = ((one.get("lastTimestamp") or one.get("eventTime") or "", one.get("reason", "")) for one in events)
    return {reason: datetime.fromisoformat(at).timestamp() for at, reason in sorted(one for one in times if one[0])}
