"""The state of a cluster whose API server refuses a request or does not answer."""

from dataclasses import dataclass, replace
from typing import Any

import pytest

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.names import RESULTS_PATH
from kubectl_upgrade.operations.wave_state import cluster_state
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.campaigns import KILLED, fails, scheduler
from tests.support.operator import Operator


@dataclass
class WithoutResults:
    """The API as seen with a role that does not include the results of campaigns."""

    api: Any
    starting: bool = False

    def __getattr__(self, name):
        return getattr(self.api, name)

    async def get(self, path):
        if path == RESULTS_PATH:
            raise ApiError("forbidden", status=403, starting=self.starting)
        return await self.api.get(path)


async def test_only_a_campaign_needs_to_read_the_results():
    model = sample(1, 0)
    plan, world = await Operator(model).plan(), simulated_world(model)
    world = replace(world, cluster=WithoutResults(world.cluster))
    assert (await cluster_state(world, plan)).state == "pending"
    assert (await cluster_state(world, plan, "c")).state == "unreachable"
    starting = replace(world, cluster=replace(world.cluster, starting=True))
    assert (await cluster_state(starting, plan)).state == "unreachable"


async def test_without_the_api_server_an_interrupted_run_is_found_on_the_nodes():
    model = sample(1, 0)
    plan = await Operator(model).plan_and_crash(Fault(kind="client-kill", call="nodes.start"))
    model.api_cut_until = float("inf")
    found = await cluster_state(simulated_world(model), plan, "c")
    assert (found.state, found.changed) == ("running", True)


@pytest.mark.slow
async def test_a_retry_that_was_killed_still_counts_as_a_failure():
    job = await scheduler(workers=1)
    job.model.faults.add(fails("w1"))
    assert await job.apply() == 5
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet"))
    assert await job.apply(await job.approval()) == KILLED
    found = await cluster_state(simulated_world(job.model), job.plan, "jan")
    assert (found.state, found.changed) == ("running", True)


@pytest.mark.slow
@pytest.mark.parametrize("campaign", ["", "jan"])
async def test_an_unfinished_abort_replaces_the_reason_for_the_last_stop(campaign):
    job = await scheduler(workers=1)
    operator = Operator(job.model)
    job.model.faults.add(fails("w1"))
    assert await job.apply(name=campaign) == 5
    assert "abort" not in (await cluster_state(simulated_world(job.model), job.plan, campaign)).message
    job.model.faults.add(Fault(kind="client-kill", call="nodes.release"))
    with pytest.raises(ClientKilled):
        await operator.abort(run=await operator.run_id(), plan=job.plan)
    assert "abort" in (await cluster_state(simulated_world(job.model), job.plan, campaign)).message
