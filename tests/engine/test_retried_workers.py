"""Workers that a run returns to: after a failure, by another operator, or after somebody else has changed them."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Event, Note, StageBegins, StepBegins
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.drains import add_budget, add_workload, delete_budget, options, small
from tests.support.machine_deployments import TO, cluster, pool
from tests.support.operator import Operator
from tests.support.windows import EVENING, set_clock, window_for_workers_only


def _fails(node: str, action: str) -> Fault:
    return Fault(kind="action-fails", node=node, action=action, moment="")


def _cordoned(model: ModelCluster) -> list[str]:
    nodes = {name: model.node_object(node) for name, node in model.nodes.items()}
    return [name for name, node in nodes.items() if node["spec"].get("unschedulable")]


async def _uncordon(model: ModelCluster, name: str) -> None:
    """Uncordon the node, as somebody else would."""
    await simulated_world(model).cluster.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": None}})


@pytest.mark.slow
async def test_a_successor_still_counts_crashes_that_the_upgrade_caused() -> None:
    operator = small(workers=4)
    operator.model.workloads.crashing["web"] = Version.parse("v1.35.0")
    plan = await operator.plan(options=options())
    with pytest.raises(StepError, match=r"shop/web has .* CrashLoopBackOff"):
        await operator.apply(plan)
    run = await operator.run_id()
    with pytest.raises(StepError, match=r"shop/web has .* CrashLoopBackOff"):
        await operator.successor().apply(plan, run)


@pytest.mark.slow
async def test_a_skipped_worker_has_to_wait_for_its_turn_again() -> None:
    """w1 was skipped and is schedulable again; w2 failed and stays cordoned. Only one may be unavailable."""
    operator = small(workers=4)
    add_workload(operator.model, "solo", "w1")
    add_budget(operator.model, "solo", 0)
    operator.model.faults.add(_fails("w2", "replace-kubelet"))
    most: list[int] = []

    plan = await operator.plan(options=options(PoolOptions(on_drain_timeout="skip-node"), max_unavailable="1"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert _cordoned(operator.model) == ["w2"]
    delete_budget(operator.model, "solo")
    operator.on_event = lambda _: most.append(len(_cordoned(operator.model)))
    await operator.apply(plan)
    assert max(most) == 1
    order = [e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.step == "replace-kubelet"]
    assert order[-4:] == ["w2", "w1", "w3", "w4"], "the cordoned worker comes first"


@pytest.mark.slow
async def test_drains_that_waited_do_not_start_after_the_window() -> None:
    operator = small(workers=4)
    for budget in list(operator.model.store.within(BUDGETS)):
        budget["spec"]["maxUnavailable"] = 4
    add_workload(operator.model, "pair", "w1", "w2", "w3", "w4")
    add_budget(operator.model, "pair", 1)
    for pod in operator.model.store.within("/api/v1/pods", "shop"):
        pod["spec"]["terminationGracePeriodSeconds"] = 600
    started: list[str] = []

    def on_event(event: Event) -> None:
        if isinstance(event, StageBegins) and event.stage == "workers":
            set_clock(operator.model, "2026-01-01T22:01:00")
        if isinstance(event, StepBegins) and (event.id.stage, event.id.step) == ("workers", "drain-node"):
            started.append(simulated_world(operator.model).clock.now().strftime("%H:%M"))

    operator.on_event = on_event

    window = Window(from_="22:00", to="22:25", zone="UTC")
    plan = window_for_workers_only(
        await operator.plan(options=options(PoolOptions(window=window), max_unavailable="4", drain_seconds=900))
    )
    with pytest.raises(StoppedError, match="the window"):
        await operator.apply(plan)
    assert started
    assert max(started) < "22:25"


async def test_pods_that_came_back_are_not_evicted_outside_the_window() -> None:
    operator = small()
    operator.model.faults.add(_fails("w1", "replace-kubelet"))

    set_clock(operator.model, "2026-01-01T22:00:00")
    plan = await operator.plan(options=options(PoolOptions(window=EVENING)))
    with pytest.raises(StepError):
        await operator.apply(plan)
    set_clock(operator.model, "2026-01-02T09:00:00")
    await _uncordon(operator.model, "w1")
    add_workload(operator.model, "day", "w1")
    operator.events.clear()
    with pytest.raises(StoppedError, match="is not open"):
        await operator.apply(plan)
    assert not [e for e in operator.events if isinstance(e, StepBegins) and e.id.target == "w1"]


async def test_a_node_of_a_machine_is_not_upgraded_in_place_whatever_the_plan_says() -> None:
    model = cluster(pool(), workers=2)
    operator = Operator(model)
    plan = await operator.plan(TO)
    name = next(name for name in model.nodes if name.startswith("pool1"))
    found = next(n for n in (await gather(simulated_world(model))).nodes if n.name == name)
    workers = plan.pools[0]
    slipped_in = replace(workers.nodes[0], name=name, uid=found.uid, address=found.internal_ip)
    await operator.apply(replace(plan, pools=(replace(workers, nodes=(*workers.nodes, slipped_in)),)))
    assert not [e for e in operator.events if isinstance(e, StepBegins) and e.id.target == name]


async def test_a_node_that_is_upgraded_in_part_is_not_skipped() -> None:
    operator = small()
    operator.model.faults.add(_fails("w1", "apt-install-kubelet"))
    plan = await operator.plan(options=options(PoolOptions(on_drain_timeout="skip-node")))
    with pytest.raises(StepError):
        await operator.apply(plan)
    await _uncordon(operator.model, "w1")
    add_workload(operator.model, "solo", "w1")
    add_budget(operator.model, "solo", 0)
    with pytest.raises(StepError, match=r"partly upgraded \(replace-kubelet"):
        await operator.apply(plan)
    assert not [e for e in operator.events if isinstance(e, Note) and "w1 is skipped" in e.line]
