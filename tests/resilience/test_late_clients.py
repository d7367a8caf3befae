"""The shortest forms of cases that random schedules have found: clients that come late to a run or to its end."""

import asyncio

import pytest

from kubectl_upgrade.model.errors import AccessError, LockedError
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.interfaces import Landed
from tests.resilience.conflicting_changes import LOCK, stale_changes
from tests.resilience.world import cluster
from tests.support.operator import Operator, assert_upgraded, leftovers


@pytest.mark.slow
@pytest.mark.parametrize(
    ("call", "node"), [("nodes.install", "cp1"), ("nodes.raise_fence", "cp1"), ("nodes.raise_fence", "w1")]
)
async def test_a_client_that_wakes_after_the_end_leaves_nothing(call: str, node: str) -> None:
    """It froze before it fenced a node, and another client has finished the run meanwhile."""
    operator = Operator(cluster())
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-freeze", call=call, node=node, seconds=10_000))
    late = asyncio.create_task(operator.apply(plan))
    await asyncio.sleep(600)
    assert operator.model.faults.struck
    await operator.successor().apply(plan, take_over=await operator.run_id())
    assert not late.done()
    with pytest.raises(LockedError) as refused:
        await late
    if refused.value.resumable:  # the advice is to run apply again, which must not be refused
        await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert stale_changes(operator.model) == ""
    assert_upgraded(operator.model)


def test_late_fences_that_stay_are_found() -> None:
    model = cluster()
    taken = [Landed(0, 0, f"create {LOCK}"), Landed(1, 1, f"patch {LOCK}")]
    fences = [Landed(0, 2, "fence cp1 1"), Landed(0, 2, "fence cp2 1"), Landed(0, 2, "fence cp3 1")]
    model.landed[:] = [*taken, *fences, Landed(0, 3, "release cp1"), Landed(1, 3, "release cp2")]
    assert "['fence cp2 1', 'fence cp3 1']" in stale_changes(model)
    model.landed.append(Landed(0, 4, "release cp2"))
    assert stale_changes(model) == ""


async def test_a_finished_run_is_not_ended_without_a_worker_that_is_off() -> None:
    """The client that ends it has no journal of its steps, and the worker has no marks any more."""
    operator = Operator(cluster())
    plan = await operator.plan_and_crash(Fault(kind="client-kill", call="nodes.release"))
    cut_ssh(operator.model, operator.model.nodes["w1"], 300)
    successor = operator.successor()
    with pytest.raises(AccessError, match="w1 cannot be cleaned up") as refused:
        await successor.apply(plan, take_over=await operator.run_id())
    assert "abort --without w1" in refused.value.fix
    await asyncio.sleep(300)
    await successor.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
