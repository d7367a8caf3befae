"""How `prepare` and `apply` use the forecast. tests/forecast asks a real scheduler; here the node's replies are
scripted.
"""

from __future__ import annotations

import gzip
import json
from dataclasses import dataclass, field, replace
from urllib.parse import unquote

import pytest

from kubectl_upgrade.engine.apply import execute, preflight
from kubectl_upgrade.engine.on_nodes.forecast import require_no_deadlock
from kubectl_upgrade.engine.preparation import Preparation
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.forecast.drains import Drains, DrainStage, rehearse
from kubectl_upgrade.model.errors import NodeUnreachableError, PreflightError
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.forecast import ForecastDrains
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers
from tests.support.rollback import rollback_plan

FULL = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes. No victims."}


@dataclass
class NodesWithCopy:
    """Simulated nodes, of which one answers like a copy whose scheduler finds no node for any pod."""

    world: object
    seconds_per_message: float = 0
    breaks_at: str = ""
    requests: list[str] = field(default_factory=list)
    created: list[dict] = field(default_factory=list)

    def __getattr__(self, name):
        return getattr(self.world.nodes, name)

    async def ask(self, _machine, _fence, message):
        await self.world.clock.sleep(self.seconds_per_message)
        lines = message.decode().splitlines()
        self.requests += lines
        if lines[0] in {"BEGIN", "PASS", "FAIL"}:
            return b'"schedulerName":"default-scheduler"\n'
        if self.breaks_at and self.breaks_at in lines[0]:
            raise NodeUnreachableError("ssh to cp1: connection closed")
        bodies = [json.dumps(await self._respond(*line.split(" ", 2))) for line in lines]
        return gzip.compress("".join(f"{body}\nHTTP 200\n" for body in bodies).encode())

    async def _respond(self, method, path, body=""):
        if method == "POST":
            self.created.append({**json.loads(body), "status": {"conditions": [FULL]}})
        if "fieldSelector" in path:
            pods = await self.world.cluster.list("/api/v1/pods", fields=unquote(path.partition("=")[2]))
            return {"items": [{**p, "spec": {**p["spec"], "schedulerName": "default-scheduler"}} for p in pods]}
        return {"items": self.created, "spec": {}}


def with_copy(model, **script):
    world = simulated_world(model)
    return replace(world, nodes=NodesWithCopy(world, **script))


@pytest.fixture
def operator():
    """The sample's payments/ledger has three pods under a PodDisruptionBudget, two of them on w1."""
    return Operator(sample(1, 2))


async def apply(world, plan):
    """Returns the notes of the run."""
    events = []
    await execute(
        world, await preflight(world, plan, ""), ApplyOptions(who="ops@test", watch=events.append, stop=Stop())
    )
    return "\n".join(event.line for event in events if isinstance(event, Note))


async def prepare(world, plan):
    preparation = Preparation(world=world, plan=plan, watch=lambda _: None, stop=Stop())
    await preparation.prepare()
    assert all(node.error is None for node in preparation.found.values())
    return preparation.forecasts[0]


async def test_a_deadlock_stops_the_run_before_any_change(operator):
    world = with_copy(operator.model)
    with pytest.raises(
        PreflightError, match="the drain of w1 cannot finish, because PodDisruptionBudget payments/ledger"
    ) as e:
        await apply(world, await operator.plan())
    assert "--waive 'disruption-budgets=" in e.value.fix
    assert world.nodes.requests[-1] == "FAIL"
    assert changed_nodes(operator.model) == set()


async def test_a_waived_deadlock_is_only_reported(operator):
    waiver = Waiver(check="disruption-budgets", reason="we move it by hand", until="2999-01-01")
    plan = await operator.plan(options=Options(availability_probe=False, waivers=(waiver,)))
    assert "PodDisruptionBudget payments/ledger allows no further eviction" in await apply(
        with_copy(operator.model), plan
    )
    assert_upgraded(operator.model)


async def test_prepare_reports_a_deadlock_and_leaves_nothing(operator):
    plan = await operator.plan()
    forecast = await prepare(with_copy(operator.model), plan)
    (ledger,) = (one for one in forecast.as_json()["workloads"] if one["name"] == "payments/ledger")
    deadlock = {
        "kind": "deadlock",
        "node": "w1",
        "until": "",
        "reason": "0/3 nodes",
        "pdb": "payments/ledger",
        "pods": 1,
    }
    assert ledger["effects"][0] == deadlock
    with pytest.raises(PreflightError, match="drains would deadlock"):
        require_no_deadlock(plan, forecast, "prepare")
    assert await leftovers(operator.model) == []


async def test_a_forecast_that_breaks_off_says_so_and_stops_nothing(operator):
    notes = await apply(with_copy(operator.model, breaks_at="/nodes/w1"), await operator.plan())
    assert "1 of 3 drains rehearsed" in notes
    assert "ssh to cp1: connection closed" in notes


async def test_the_simulation_makes_no_forecast(operator):
    forecast = await prepare(simulated_world(operator.model), await operator.plan())
    assert forecast.summary().startswith("no drain forecast: the simulation has no scheduler")


async def test_a_large_cluster_is_sampled_from_every_stage_within_the_time_limit():
    world = with_copy(sample(1, 1), seconds_per_message=0.5)
    stages = [DrainStage([f"{pool}{number}" for number in range(1000)], 10) for pool in "ab"]
    forecast = await rehearse(
        Drains(stages=stages, limit_seconds=90),
        cluster=world.cluster,
        relay=lambda message: world.nodes.ask(None, None, message),
        scheduler_names=(),
        clock=world.clock,
        progress=lambda _: None,
    )
    assert (forecast.incomplete, forecast.seconds < 90) == ("a sample, to finish within 90 s", True)
    drained = {line.rpartition("%3D")[2] for line in world.nodes.requests if "nodeName" in line}
    assert len(drained) == forecast.rehearsed < 2000
    assert {"a0", "b0"} <= drained
    assert any(name.startswith("b9") and len(name) == 4 for name in drained)


@pytest.mark.parametrize(
    ("to", "options", "expected"),
    [("v1.35.4", {}, 1), ("v1.36.3", {}, 2), ("v1.35.4", {"trial": False}, 0), ("v1.34.5", {}, 0)],
    ids=["a minor", "two minors", "no trial", "no drains"],
)
async def test_each_hop_with_a_trial_and_drains_has_a_forecast(operator, to, options, expected):
    assert len(list((await operator.plan(to, Options(**options))).steps_of(ForecastDrains))) == expected


async def test_a_rollback_has_no_forecast():
    operator = Operator(sample(1, 1))
    await operator.apply(await operator.plan())
    assert not list((await rollback_plan(operator)).steps_of(ForecastDrains))
