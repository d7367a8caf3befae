"""How `prepare` and `apply` use the forecast. tests/forecast asks a real scheduler; here the node's replies are
scripted.
"""

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.handlers.forecast import require_safe_drains
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.forecast.drains import Drains, DrainStage, evaluate_drains
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.forecast import ForecastDrains
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers
from tests.support.rollback import rollback_plan
from tests.support.sample_facts import waivers
from tests.support.scripted_copy import effects_on, forecast_of, with_copy
from tests.support.surge import add_deployment
from tests.support.webhooks import NAME, add_policy_engine
from tests.support.workloads import add_job, add_pod, pinned


def full(model, **script):
    """A copy in which no node takes a second pod of payments/ledger."""

    def fits(pod, neighbours):
        apps = [one["metadata"]["labels"].get("k8s-app") for one in (pod, *neighbours)]
        return apps[0] != "ledger" or apps.count("ledger") == 1

    return with_copy(model, fits=fits, **script)


@pytest.fixture
def operator():
    """The sample's payments/ledger has three pods under a PodDisruptionBudget, two of them on w1."""
    return Operator(sample(1, 2))


async def apply(world, plan, **options):
    """Returns the notes of the run."""
    events = []
    await execute(
        world,
        await preflight(world, plan, ""),
        ApplyOptions(who="ops@test", watch=events.append, stop=Stop(), **options),
    )
    return "\n".join(event.line for event in events if isinstance(event, Note))


async def test_a_deadlock_stops_the_run_before_any_change(operator):
    world = full(operator.model)
    with pytest.raises(
        PreflightError, match="the drain of w1 cannot finish, because PodDisruptionBudget payments/ledger"
    ) as e:
        await apply(world, await operator.plan())
    assert "--waive 'disruption-budgets=" in e.value.fix
    assert world.nodes.requests[-1] == "FAIL"
    assert changed_nodes(operator.model) == set()


@pytest.mark.slow
async def test_a_waived_deadlock_is_only_reported_by_prepare(operator):
    waiver = Waiver(check="disruption-budgets", reason="we move it by hand", until="2999-01-01")
    plan = await operator.plan(options=Options(availability_probe=False, waivers=(waiver,)))
    forecast = await forecast_of(full(operator.model), plan)
    assert "deadlock" in effects_on(forecast, "payments/ledger")
    require_safe_drains(plan, forecast, "prepare")
    world = full(operator.model)
    assert "disruption-budgets is waived" in await apply(world, plan)
    assert world.nodes.requests == []
    assert_upgraded(operator.model)


async def test_prepare_reports_a_deadlock_and_leaves_nothing(operator):
    plan = await operator.plan()
    forecast = await forecast_of(full(operator.model), plan)
    (ledger,) = (one for one in forecast.as_json()["workloads"] if one["name"] == "payments/ledger")
    deadlock = {
        "kind": "deadlock",
        "node": "w1",
        "until": "",
        "reason": "0/3 nodes",
        "pdb": "payments/ledger",
        "webhook": "",
        "pods": 1,
    }
    assert ledger["effects"][0] == deadlock
    with pytest.raises(PreflightError, match="drains would deadlock"):
        require_safe_drains(plan, forecast, "prepare")
    assert await leftovers(operator.model) == []


async def test_a_permanent_outage_stops_the_run_unless_its_workload_is_ignored(operator):
    add_deployment(operator.model, "legacy", pod=pinned("retired"))
    add_deployment(operator.model, "local", pod=pinned("w1"))
    plan = await operator.plan()
    with pytest.raises(PreflightError, match="Deployment shop/legacy") as caught:
        await apply(with_copy(operator.model), plan)
    assert "`apply --ignore-workload shop/legacy`" in caught.value.fix
    assert "shop/local" not in caught.value.message
    assert changed_nodes(operator.model) == set()
    await apply(with_copy(operator.model), plan, ignored_workloads=frozenset({"shop/legacy"}))
    assert_upgraded(operator.model)


def only_w1_has_room_for_the_webhook(model):
    def fits(pod, neighbours):
        return pod["metadata"]["labels"].get("k8s-app") != "engine" or any(
            one["spec"]["nodeName"] == "w1" for one in neighbours
        )

    return with_copy(model, fits=fits)


async def test_a_webhook_for_nodes_that_fits_on_no_other_node_is_a_deadlock(operator):
    add_policy_engine(operator.model, "Node", "w1")
    with pytest.raises(PreflightError, match=NAME) as caught:
        await apply(only_w1_has_room_for_the_webhook(operator.model), await operator.plan())
    assert "--waive 'drained-webhooks=" in caught.value.fix
    assert changed_nodes(operator.model) == set()


@pytest.mark.parametrize(("kinds", "waived"), [("Node", ["drained-webhooks"]), ("Pod", [])])
async def test_a_waived_webhook_or_one_that_the_uncordon_does_not_need_is_only_down(operator, kinds, waived):
    add_policy_engine(operator.model, kinds, "w1", spares=["policy"])
    plan = await operator.plan(options=Options(availability_probe=False, waivers=waivers(*waived)))
    forecast = await forecast_of(only_w1_has_room_for_the_webhook(operator.model), plan)
    assert effects_on(forecast, "policy/engine") == {"down"}


def one_large_pod_per_node(pod, neighbours):
    large = [one["metadata"]["labels"].get("k8s-app") in {"large", "batch"} for one in (pod, *neighbours)]
    return not large[0] or not any(large[1:])


async def test_a_batch_queue_does_not_take_the_node_that_a_pod_waits_for(operator):
    add_deployment(operator.model, "large", pod=pinned("w1"))
    add_pod(operator.model, "batch", "", restartPolicy="Never", **pinned("w1"))
    forecast = await forecast_of(with_copy(operator.model, fits=one_large_pod_per_node), await operator.plan())
    assert "until w1 is uncordoned" in "\n".join(forecast.lines(["down"]))


async def test_waiting_for_the_capacity_of_a_job_is_no_permanent_outage(operator):
    add_job(operator.model, "batch", "w1")
    add_deployment(operator.model, "large", "w2", pod=pinned("w1"))
    forecast = await forecast_of(with_copy(operator.model, fits=one_large_pod_per_node), await operator.plan())
    assert effects_on(forecast, "shop/large") == {"down"}


@pytest.mark.slow
async def test_apply_names_the_work_that_drains_interrupt(operator):
    add_job(operator.model, "export", "w1")
    assert "Job shop/export" in await apply(with_copy(operator.model), await operator.plan())


@pytest.mark.slow
async def test_a_forecast_that_breaks_off_says_so_and_stops_nothing(operator):
    notes = await apply(with_copy(operator.model, breaks_at="/nodes/w1"), await operator.plan())
    assert "1 of 3 drains evaluated" in notes
    assert "ssh to cp1: connection closed" in notes


async def test_the_simulation_makes_no_forecast(operator):
    forecast = await forecast_of(simulated_world(operator.model), await operator.plan())
    assert forecast.summary().startswith("no drain forecast: the simulation has no scheduler")


async def test_a_large_cluster_is_sampled_from_every_stage_within_the_time_limit():
    world = with_copy(sample(1, 1), seconds_per_message=0.5)
    stages = [DrainStage([f"{pool}{number}" for number in range(1000)], 10) for pool in "ab"]
    forecast = await evaluate_drains(
        Drains(stages=stages, limit_seconds=90),
        cluster=world.cluster,
        relay=lambda message: world.nodes.ask(None, None, message),
        scheduler_names=(),
        clock=world.clock,
        progress=lambda _: None,
    )
    assert (forecast.incomplete, forecast.seconds < 90) == ("a sample, to finish within 90 s", True)
    drained = {line.rpartition("%3D")[2] for line in world.nodes.requests if "nodeName" in line}
    assert len(drained) == forecast.evaluated < 2000
    assert {"a0", "b0"} <= drained
    assert any(name.startswith("b9") and len(name) == 4 for name in drained)


@pytest.mark.parametrize(
    ("to", "options", "expected"),
    [("v1.35.4", {}, 1), ("v1.36.3", {}, 2), ("v1.35.4", {"trial": False}, 0), ("v1.34.5", {}, 0)],
    ids=["a minor", "two minors", "no trial", "no drains"],
)
async def test_each_hop_with_a_trial_and_drains_has_a_forecast(operator, to, options, expected):
    assert len(list((await operator.plan(to, Options(**options))).steps_of(ForecastDrains))) == expected


@pytest.mark.slow
async def test_a_rollback_has_no_forecast():
    operator = Operator(sample(1, 1))
    await operator.apply(await operator.plan())
    assert not list((await rollback_plan(operator)).steps_of(ForecastDrains))
