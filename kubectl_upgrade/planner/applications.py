"""Records in a plan how it affects applications, so that a review needs no access to the cluster.

A *soak* is the time for which a run watches the cluster after it has upgraded the canary nodes. A canary is *idle* if
it probably runs no application during that time, so that the soak shows little.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.checks.drains.outages import Outages, expected_outages
from kubectl_upgrade.checks.workload_data.local_data import local_data_of
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import Applications, ExpectedLosses, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import nodes_with, stages_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.evictions.local_data import Loss, names_of

_MOST_WORKLOADS = 1000


def outages_of(plan: Plan, facts: Facts) -> Outages:
    """What the plan's drains do to workloads. Empty if pods could not be listed."""
    if isinstance(facts.pods, Unknown):
        return Outages()
    return expected_outages(facts, facts.pods, _drained(plan, facts), plan.surge)


def _drained(plan: Plan, facts: Facts) -> set[str]:
    """The nodes that are drained, either by the plan or by the controller that replaces their Machine."""
    return nodes_with(plan, DrainNode) | _replaced(plan, facts)


def _replaced(plan: Plan, facts: Facts) -> frozenset[str]:
    """The nodes whose Machines the plan replaces."""
    return facts.machines.replaced(plan.cluster.to) if plan.purpose == "upgrade" and plan.hops else frozenset()


def _expected_losses(plan: Plan, facts: Facts) -> ExpectedLosses:
    consent, losses = plan.consent, local_data_of(facts, _replaced(plan, facts)).losses(_drained(plan, facts))
    return ExpectedLosses(
        accepted=_names(loss for loss in losses if loss.is_state and loss.is_accepted(consent)),
        blocked=_names(loss for loss in losses if loss.blocks(consent)),
        scratch=_names(loss for loss in losses if not loss.is_state),
    )


def _names(losses: Iterable[Loss]) -> tuple[str, ...]:
    """The names of the workloads that lose data, or only their namespaces if the list would be too long to read."""
    names = names_of(losses)
    if len(names) > _MOST_WORKLOADS:
        names = sorted({name.partition("/")[0] for name in names})
    return tuple(map(visible, names))


def with_applications(plan: Plan, facts: Facts, outages: Outages) -> Plan:
    """Return the plan with its `applications` section, or unchanged if it drains no node and has no idle canary."""
    applications = Applications(idle_canaries=tuple(dict.fromkeys(_idle_canaries(plan, facts))))
    if not _drained(plan, facts):
        return replace(plan, applications=applications) if applications.idle_canaries else plan
    if isinstance(facts.pods, Unknown):
        return replace(plan, applications=replace(applications, unread="pods"))
    applications = replace(
        applications,
        down=tuple(sorted(map(visible, outages.down))),
        restart=tuple(sorted(map(visible, outages.restarting))),
        unread="persistentvolumes" if isinstance(facts.volumes, Unknown) else None,
        data=_expected_losses(plan, facts),
    )
    return replace(plan, applications=applications)


def soaks_of(plan: Plan) -> Iterator[tuple[Stage, list[Worker]]]:
    """Each stage that a soak follows, with its canaries."""
    for _, stage, targets in stages_of(plan):
        canaries = [target for target in targets if isinstance(target, Worker)]
        if canaries and stage.after and stage.after.soak_seconds:
            yield stage, canaries


def is_emptied_by_drain(stage: Stage, canaries: Sequence[Worker]) -> bool:
    """Whether the stage drains its only canary. With several, a later drain can move pods to an earlier canary."""
    return bool(stage.steps_of(DrainNode)) and len(canaries) == 1


def _idle_canaries(plan: Plan, facts: Facts) -> Iterator[str]:
    for stage, canaries in soaks_of(plan):
        names = [canary.name for canary in canaries]
        may_run_application = isinstance(facts.pods, Unknown) or any(
            pod.node in names and pod.ready and pod.namespace != "kube-system" for pod in facts.pods
        )
        if is_emptied_by_drain(stage, canaries) or not may_run_application:
            yield from names
