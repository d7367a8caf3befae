"""Decides whether a repair whose steps are done has succeeded."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.repair.diagnosis.diagnose import Choices, diagnose
from kubectl_upgrade.repair.discovery.find_nodes import Leads, discover, remember
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import World
from kubectl_upgrade.world.pending import track_wait
from kubectl_upgrade.world.polling import Polls

# Nodes, components and load balancers need some time to notice that the API is back.
_SETTLE_SECONDS = 90
_POLL_SECONDS = 3
_MAY_SETTLE = frozenset({"etcd-member", "static-pods", "load-balancer", "node-not-ready", "pod-network"})


@dataclass(frozen=True, slots=True)
class Outcome:
    """The cluster after a repair."""

    next_plan: RepairPlan
    failures: tuple[str, ...]
    """what the plan should have repaired, and has not"""

    @property
    def has_other_faults(self) -> bool:
        return bool(self.next_plan.stages or self.next_plan.blockers)


def require_success(failures: Sequence[str]) -> None:
    """Raise StepError if there are any."""
    if failures:
        message = "\n  ".join(("the steps have ended, but the repair has failed:", *failures))
        raise StepError(message, fix=f"plan again: {PLAN_REPAIR}", resumable=False)


async def await_outcome(world: World, plan: RepairPlan, leads: Leads, failed_writes: Mapping[str, str]) -> Outcome:
    """Diagnose the cluster until it is healthy, needs another plan, or has had time to settle.

    `failed_writes` has the error of each API server that has rejected the repair's test write, by node.
    """
    gone = {*plan.gone, *(machine.address for machine in plan.gone_machines)}
    remaining = tuple(machine for machine in leads.control_planes if gone.isdisjoint((machine.name, machine.address)))
    leads = replace(leads, control_planes=remaining)
    with track_wait("", None, routine=True) as shown:
        async for _ in Polls(world.clock, _POLL_SECONDS, _SETTLE_SECONDS):
            survey = await discover(world, leads)
            outcome = Outcome(
                diagnose(survey, leads, Choices()), (*_second_cluster(plan, survey), *_own_faults(plan, survey))
            )
            blockers = outcome.next_plan.blockers
            pending = [*outcome.failures]
            if all(blocker.check in _MAY_SETTLE for blocker in blockers):
                pending += (f"{blocker.node}: {blocker.check}" for blocker in blockers)
            if not pending or failed_writes:
                break
            shown.what = f"waiting for the cluster to settle ({pending[0]})"
    await remember(world, survey, leads)
    if outcome.has_other_faults and not _expects_writes(plan, survey):
        return outcome
    return replace(outcome, failures=(*outcome.failures, *failed_writes.values()))


def _expects_writes(plan: RepairPlan, survey: Survey) -> bool:
    """Should writes work now? New certificates may only have uncovered that etcd or an API server is broken."""
    return bool(plan.etcd) or all(
        node.serves and not (node.etcd and node.etcd.alarms) for node in survey.control_planes
    )


async def has_uncovered_etcd_fault(world: World, plan: RepairPlan, leads: Leads) -> bool:
    """Has a plan that only renews certificates renewed those of the control planes, and etcd still lacks quorum?"""
    if plan.etcd or not plan.renewal:
        return False
    nodes = (await discover(world, leads, workers=False)).control_planes
    is_renewed = {node.name for node in nodes if not node.expired()} >= {node.name for node in plan.control_planes}
    return is_renewed and any(node.etcd and not node.etcd.quorum and not node.services.held for node in nodes)


def _second_cluster(plan: RepairPlan, survey: Survey) -> Iterator[str]:
    """Yield a failure if the repair has left more than one etcd cluster running."""
    clusters: dict[str, list[str]] = {}
    for node in survey.control_planes:
        if node.etcd and node.etcd.answers:
            # the first control plane founds an empty cluster with the ID of the original one
            clusters.setdefault(node.etcd.cluster_id + " (empty)" * node.etcd.empty, []).append(node.name)
    if len(clusters) > 1:
        sides = "; ".join(f"{cluster} on {some_of(names)}" for cluster, names in clusters.items())
        yield f"there is more than one etcd cluster: {sides}"
    for missing in survey.absent():
        if plan.restore and missing.addresses & survey.listening:
            yield f"etcd is running on {missing.machines[0].name}, which is not a member of the repaired cluster"


def _own_faults(plan: RepairPlan, survey: Survey) -> Iterator[str]:
    """Yield the faults that the plan should have repaired, and that remain."""
    for name in plan.nodes:
        node = survey.nodes.get(name)
        if node and node.expired():
            yield f"{name} still has expired certificates: {some_of([*node.expired()])}"
        if node and node.etcd and plan.etcd:
            if not node.etcd.quorum:
                yield f"etcd on {name} has no quorum"
            yield from (f"etcd on {name} has the alarm {alarm}" for alarm in sorted(node.etcd.alarms))
    for missing in survey.absent():
        if missing.current and missing.aliases.intersection(plan.gone):
            yield f"{missing.source} still lists {missing.machines[0].name}"
