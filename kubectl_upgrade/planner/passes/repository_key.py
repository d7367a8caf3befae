"""Adds the stage that refreshes the signing key of the Kubernetes repository."""

from dataclasses import replace

from kubectl_upgrade.checks.base import systems
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.packages import Offers
from kubectl_upgrade.planfile.plan import Hop, planned_steps
from kubectl_upgrade.planner.order.base import on_all_nodes
from kubectl_upgrade.steps.maintenance.operating_system import FetchUpdates
from kubectl_upgrade.steps.software.binaries import FetchPackages
from kubectl_upgrade.steps.software.repository_key import RefreshRepositoryKey


def line_of_refreshed_key(facts: Facts) -> str | None:
    """The newest minor version whose repository has a key that a node needs; None if no node needs one."""
    lines = [
        key.line
        for _, host, system in systems(facts)
        if isinstance(host.offers, Offers) and (key := host.offers.key) and key.needs_refresh(system.clock)
    ]
    return max(lines, key=lambda line: int(line.removeprefix("v1.")), default=None)


def with_key_refresh(hops: tuple[Hop, ...], line: str | None, nodes: int) -> tuple[Hop, ...]:
    """Start with the refresh if the plan downloads packages and a node needs the key of this `line`.

    The stage has all nodes, because workers that were not probed probably have the same key.
    """
    if line is None or not any(stage.steps_of(FetchPackages, FetchUpdates) for hop in hops for stage in hop.stages):
        return hops
    step = RefreshRepositoryKey(line=line)
    stage = on_all_nodes(step.NAME, nodes, planned_steps(step))
    return (replace(hops[0], stages=(stage, *hops[0].stages)), *hops[1:])
