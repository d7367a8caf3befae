"""Repeats the diagnosis before a repair changes anything, and requires it to lead to the repair that was reviewed."""

import asyncio
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.repair.diagnosis.diagnose import Choices, diagnose
from kubectl_upgrade.repair.diagnosis.findings import line_of
from kubectl_upgrade.repair.discovery.etcd_state import Etcd, etcd
from kubectl_upgrade.repair.discovery.find_nodes import Leads, discover
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.execution.run import await_record
from kubectl_upgrade.repair.plans.plan import MEMBERS, RepairPlan
from kubectl_upgrade.world import World


def leads_of(plan: RepairPlan, leads: Leads) -> Leads:
    """Return `leads`, the starting points of the search for nodes, with the plan's control planes first.

    Raises PlanError if the kubeconfig is for another cluster.
    """
    if plan.cluster.ca_hash not in leads.ca_hashes:
        raise PlanError(
            f"the plan is for {plan.cluster.name}, but the kubeconfig's cluster {leads.name} has another CA",
            fix="select the plan's cluster with --context or --kubeconfig",
        )
    planned = (*(node.machine for node in plan.control_planes), *plan.gone_machines)
    if set(planned).isdisjoint(leads.control_planes):  # they are those of another cluster with the same CA
        leads = replace(leads, control_planes=(), workers=())
    others = (machine for machine in leads.control_planes if machine.name not in plan.nodes and machine not in planned)
    return replace(leads, server="", control_planes=(*planned, *others), from_plan=True)


async def require_same_diagnosis(world: World, plan: RepairPlan, leads: Leads) -> None:
    """Raise PreflightError for a blocker, and PlanError if the cluster needs another repair now, or none."""
    for waiver in plan.waivers:
        if waiver.is_expired(world.clock.now().date()):
            raise PlanError(f"the waiver for {waiver.check} expired on {waiver.until}", f"plan again: {PLAN_REPAIR}")
    source = plan.restore.source if plan.restore and plan.restore.source != MEMBERS else ""
    trial = plan.restore is None or plan.restore.trial
    choices = Choices(restore=source, excluded=frozenset(plan.gone), waivers=plan.waivers, trial=trial)
    choices = replace(choices, renews_workers=bool(plan.workers))
    # a node that is rebooting is no reason to refuse the plan
    await run_limited(partial(await_record, world), plan.control_planes)
    survey = await discover(world, leads, source, workers=False)
    now = diagnose(survey, leads, choices)
    if now.blockers:
        lines = ("the repair is blocked, and nothing was changed:", *map(line_of, now.blockers))
        raise PreflightError("\n  ".join(lines), fix=f"fix that and apply again, or plan again: {PLAN_REPAIR}")
    if (plan.renewal or plan.etcd) and not now.stages:
        raise _recovered()
    if changes := [*_changes(_pinned(plan, survey), _pinned(now, survey), "")]:
        lines = ("the cluster has changed since the plan was made, so the repair was not started:", *changes)
        raise PlanError("\n  ".join(lines), fix=f"plan again: {PLAN_REPAIR}")


async def require_no_quorum(world: World, plan: RepairPlan) -> None:
    """The trial can take minutes, so ask again before the first member stops. Raises PlanError if etcd works."""
    probes = (partial(world.nodes.probe, node.machine, ["repair-etcd"]) for node in plan.control_planes)
    for outputs in await asyncio.gather(*(retry_ssh(world.clock, probe) for probe in probes)):
        member = etcd(outputs["repair-etcd"])
        if isinstance(member, Etcd) and member.quorum:
            raise _recovered()


def _recovered() -> PlanError:
    return PlanError(
        "the control plane has recovered since the plan was made, so it was left alone",
        fix=f"to see whether anything still needs a repair: {PLAN_REPAIR}",
    )


def _pinned(plan: RepairPlan, survey: Survey) -> dict[str, Any]:
    """Return the parts of a plan that a new diagnosis must reproduce, as nested dicts.

    It omits what may change harmlessly: etcd's leader, and the modification times of a crash-looping member's files.
    """
    pinned: dict[str, Any] = {node.name: encode(node) for node in plan.control_planes}
    pinned["renewal"] = encode(plan.renewal) or {}
    pinned["etcd"] = encode(replace(plan.etcd, healthy=tuple(sorted(plan.etcd.healthy)))) if plan.etcd else {}
    pinned["etcd"].pop("goneAddresses", None)  # the diagnosis has tried them all
    if plan.restore:
        restore = pinned["etcd"]["restore"]
        restore["copies"] = {
            copy.node: {"revision": copy.revision, "fingerprint": copy.fingerprint} for copy in plan.restore.copies
        }
        if not survey.has_quorum:  # a snapshot that the operator has chosen needs no proof of damage
            restore.pop("despiteQuorum", None)
    return pinned


def _changes(was: Any, now: Any, path: str) -> Iterator[str]:
    """Yield a line for each value that differs, such as `etcd.defragment was unset, and is now True`."""
    if isinstance(was, dict) and isinstance(now, dict):
        for key in {**was, **now}:
            yield from _changes(was.get(key, "unset"), now.get(key, "unset"), f"{path}.{key}")
    elif was != now:
        yield f"{path[1:]} was {was}, and is now {now}"
