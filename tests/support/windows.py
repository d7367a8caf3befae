"""Maintenance windows and the simulated clock."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.cluster import ModelCluster
from tests.support.operator import Operator

EVENING = Window(from_="22:00", to="23:00", zone="UTC")


def set_clock(model: ModelCluster, text: str) -> None:
    """Set the simulated wall clock."""
    model.epoch = datetime.fromisoformat(text).replace(tzinfo=UTC) - timedelta(seconds=model.now)


def window_for_workers_only(plan: Plan) -> Plan:
    """The plan without a window for its control planes, which are then upgraded at any time."""
    hops = (
        replace(hop, stages=tuple(s if s.works_on_pool else replace(s, window=None) for s in hop.stages))
        for hop in plan.hops
    )
    return replace(plan, hops=tuple(hops))


async def apply_error(operator: Operator, plan: Plan, kind: type[Exception]) -> str:
    with pytest.raises(kind) as ended:
        await operator.apply(plan)
    return str(ended.value)
