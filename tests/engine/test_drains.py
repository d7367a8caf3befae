"""Drains that are blocked by budgets, slow pods and time limits: what is reported, and how the node is left."""

from dataclasses import replace
from itertools import pairwise
from typing import Any, cast

import pytest

from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.engine.run_state.events import Event, StepBegins, StepEnds
from kubectl_upgrade.model.errors import ApiError, StepError, StoppedError
from kubectl_upgrade.planner.options import Options, PoolOptions
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.draining.evictions import Evictions
from kubectl_upgrade.steps.draining.refusals import Refusals
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.world import Json
from tests.support.drains import add_budget, add_workload, delete_budget, notes, options, small, upgraded_workers
from tests.support.operator import Operator, assert_upgraded, leftovers, when_stage_begins
from tests.support.output import lines_with
from tests.support.step_context import step_context
from tests.support.workloads import add_pod


async def apply_error(operator: Operator, kind: type[Exception], chosen: Options) -> str:
    """Apply the plan and return its error message."""
    with pytest.raises(kind) as ended:
        await operator.apply(await operator.plan(options=chosen))
    return str(ended.value)


@pytest.mark.slow
async def test_a_worker_that_cannot_be_drained_is_skipped_and_the_next_apply_tries_it_again() -> None:
    operator = small()
    add_workload(operator.model, "solo", "w2")
    add_budget(operator.model, "solo", 0)

    plan = await operator.plan(options=options(PoolOptions(on_drain_timeout="skip-node")))
    for _ in range(2):
        with pytest.raises(StepError, match=r"(?s)1 worker was skipped.*v1.35.4/workers/w2: drain of w2") as left:
            await operator.apply(plan)
        assert "PDB shop/solo (maxUnavailable: 0) allows 0 evictions now, it needs 1" in left.value.message
        assert "the node was uncordoned; its kubelet is still running" in left.value.message
        assert upgraded_workers(operator) == {"w1", "w3"}
        assert [trace for trace in await leftovers(operator.model) if "cordon" in trace or "label" in trace] == []
    delete_budget(operator.model, "solo")
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    printed = notes(operator)
    assert "w2: this will delay the drain: PDB shop/solo (maxUnavailable: 0) never allows an eviction" in printed
    assert "w2 is skipped" in printed


@pytest.mark.slow
async def test_no_other_worker_starts_when_the_canary_was_skipped() -> None:
    operator = small()
    add_workload(operator.model, "solo", "w1")
    add_budget(operator.model, "solo", 0)
    chosen = options(PoolOptions(on_drain_timeout="skip-node", canary=1, pause=True))
    assert "every node of canary was skipped" in await apply_error(operator, StepError, chosen)
    assert upgraded_workers(operator) == set()


@pytest.mark.slow
async def test_a_refused_eviction_names_the_unhealthy_pods_of_its_budget() -> None:
    operator = small()
    _, unhealthy = add_workload(operator.model, "duo", "w1", "w3")
    objects.set_crash_looping(unhealthy)
    add_budget(operator.model, "duo", 1)
    message = await apply_error(operator, StepError, options())
    assert "PDB shop/duo (maxUnavailable: 1) allows 0 evictions now, it needs 1 healthy pods and has 1 of 2" in message
    assert f"not Ready: shop/{unhealthy['metadata']['name']} (CrashLoopBackOff on w3)" in message
    assert "waiting for shop/duo" in notes(operator)


async def test_a_budget_that_allows_evictions_is_not_blamed_for_a_refusal() -> None:
    operator = small()
    pod, _ = add_workload(operator.model, "duo", "w1", "w3")
    add_budget(operator.model, "duo", 1)
    plan = await operator.plan(options=options())
    pool = plan.pools[0]
    context = step_context(plan, Worker(pool.nodes[0], pool), simulated_world(operator.model))
    reason = await Refusals(context).why(pod, ApiError("too busy", status=429))
    assert reason == "too busy (PDB shop/duo allows an eviction now; trying again)"


async def test_the_forecast_of_a_drain_names_both_budgets_of_a_pod() -> None:
    operator = small()
    _, second = add_workload(operator.model, "both", "w1", "w1")
    second["metadata"]["labels"]["tier"] = "web"
    add_budget(operator.model, "both", 1)
    operator.model.store.add(BUDGETS, objects.budget("second", "shop", labels={"tier": "web"}, max_unavailable=1))
    plan = await operator.plan(options=options())
    with pytest.raises(StepError):
        await operator.apply(plan)
    named = {line.partition("PDBs ")[2].partition(":")[0] for line in lines_with(notes(operator), "both select")}
    assert named == {f"both and second both select shop/{second['metadata']['name']}"}


async def test_two_budgets_over_one_pod_end_the_drain_at_once() -> None:
    operator = small()
    add_workload(operator.model, "both", "w1")
    add_budget(operator.model, "both", 1)
    add_budget(operator.model, "both", 1, "second")
    message = await apply_error(operator, StepError, options(drain_seconds=900))
    assert "PDBs both and second both select shop/both" in message
    drains = [event for event in operator.events if isinstance(event, StepEnds) and event.id.step == "drain-node"]
    assert drains[-1].seconds < 30


@pytest.mark.slow
async def test_pods_that_the_plan_keeps_stop_the_drain_before_anything_is_evicted() -> None:
    operator = small()
    plan = await operator.plan(options=options(waivers=()))
    when_stage_begins(operator, "workers", lambda: add_pod(operator.model, "alone", "w1"))
    with pytest.raises(StepError, match=r"no controller would recreate shop/alone.*this run did not cordon it"):
        await operator.apply(plan)
    assert not any("/shop/" in landed.what for landed in operator.model.landed)
    assert not operator.model.node_object(operator.model.nodes["w1"])["spec"].get("unschedulable")


@pytest.mark.slow
async def test_a_pod_gets_its_own_grace_period() -> None:
    operator = small()
    (slow,) = add_workload(operator.model, "slow", "w1")
    slow["spec"]["terminationGracePeriodSeconds"] = 120
    await _whole(operator, options(drain_seconds=300))
    assert_upgraded(operator.model)
    assert lines_with(notes(operator), f"w1: shop/{slow['metadata']['name']}", "120 s", "grace period")
    drains = {e.id.target: e.seconds for e in operator.events if isinstance(e, StepEnds) and e.id.step == "drain-node"}
    assert 120 <= drains["w1"] < 140


@pytest.mark.slow
async def test_preflight_warns_of_a_grace_period_above_the_drain_limit() -> None:
    operator = small()
    (slow,) = add_workload(operator.model, "slow", "w1")
    slow["spec"]["terminationGracePeriodSeconds"] = 120
    message = await apply_error(operator, StepError, options())
    assert lines_with(notes(operator), "120 s", "times out", "60 s")
    assert "1 pod left (shop/slow" in message


@pytest.mark.slow
async def test_a_pod_that_hangs_on_a_finalizer_is_named_with_how_long() -> None:
    operator = small()
    (held,) = add_workload(operator.model, "held", "w1")
    held["metadata"]["finalizers"] = ["example.org/hold"]
    message = await apply_error(operator, StepError, options(drain_seconds=90))
    assert "should have terminated" in message
    assert "s ago: finalizers example.org/hold" in message
    assert "is stuck terminating: finalizers example.org/hold" in notes(operator)


async def test_pods_that_cannot_end_because_the_kubelet_is_down_are_named() -> None:
    operator = small()

    def die(event: Event) -> None:
        if isinstance(event, StepBegins) and (event.id.target, event.id.step) == ("w1", "drain-node"):
            node = operator.model.nodes["w1"]
            node.kubelet.active = False
            operator.model.settle(node)

    operator.on_event = die
    assert "the kubelet of w1 does not answer" in await apply_error(operator, StepError, options(drain_seconds=120))


def _parallel_drains(operator: Operator) -> int:
    """The largest number of drains that ran at the same time."""
    now = most = 0
    for event in operator.events:
        if isinstance(event, StepBegins | StepEnds) and event.id.step == "drain-node" and event.id.stage == "workers":
            now += 1 if isinstance(event, StepBegins) else -1
            most = max(most, now)
    return most


@pytest.mark.slow
@pytest.mark.parametrize(("most", "at_once"), [(1, 1), (3, 2)])
async def test_nodes_that_share_a_tight_budget_are_drained_one_after_another(most: int, at_once: int) -> None:
    operator = small(workers=4)
    for budget in list(operator.model.store.within(BUDGETS)):
        budget["spec"]["maxUnavailable"] = 3
    add_workload(operator.model, "pair", "w1", "w2", "w3", "w4")
    add_budget(operator.model, "pair", most)
    await _whole(operator, options(max_unavailable="2", drain_seconds=300))
    assert_upgraded(operator.model)
    assert _parallel_drains(operator) == at_once
    order = [e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.step == "mark-node"]
    assert (set(order[-4:-2]), order[-2:]) == ({"w1", "w2"}, ["w3", "w4"]), "workers keep their order"
    assert ("PodDisruptionBudget shop/pair, which allows only 1 disruption" in notes(operator)) == (most == 1)


async def _whole(operator: Operator, chosen: Options) -> None:
    await operator.apply(await operator.plan(options=chosen))
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_drains_that_take_too_long_together_stop_before_the_next_node() -> None:
    operator = small()
    plan = await operator.plan(options=options(PoolOptions(drain_limit_seconds=1)))
    for expected in ({"w1"}, {"w1", "w2"}):
        with pytest.raises(StoppedError, match="the plan's limit is 1 s"):
            await operator.apply(plan)
        assert upgraded_workers(operator) == expected
    await operator.apply(plan)
    assert_upgraded(operator.model)


class OnePod:
    """An API server with one pod that refuses its eviction a few times. Any other request fails the test."""

    def __init__(self, clock: Any, retry_after: int, refusals: int) -> None:
        self.clock = clock
        self.retry_after = retry_after
        self.refusals = refusals
        self.asked: list[float] = []

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        assert (path, labels, fields) == ("/api/v1/pods", "", "spec.nodeName=w1")
        if len(self.asked) > self.refusals:
            return []
        owner = {"kind": "ReplicaSet", "name": "a", "controller": True}
        metadata = {"namespace": "shop", "name": "a", "uid": "u", "ownerReferences": [owner]}
        return [{"metadata": metadata, "spec": {"nodeName": "w1"}, "status": {"phase": "Running"}}]

    async def list_mapped(self, path: str, keep: object) -> tuple[()]:
        assert path.endswith("/shop/poddisruptionbudgets"), keep
        return ()

    async def create(self, path: str, body: Json) -> Json:
        assert path == "/api/v1/namespaces/shop/pods/a/eviction"
        assert body["deleteOptions"] == {"preconditions": {"uid": "u"}}, "the pod's own grace period is used"
        self.asked.append(self.clock.monotonic())
        if len(self.asked) <= self.refusals:
            raise ApiError("too busy", status=429, retry_after=self.retry_after)
        return {}


@pytest.mark.parametrize(
    ("retry_after", "pauses"), [(0, [1, 1, 1, 2, 2, 2, 3, 4, 5, 6, 7, 9, 12, 15, 15]), (10, [10] * 12 + [12, 15, 15])]
)
async def test_refused_evictions_are_retried_with_growing_pauses(retry_after: int, pauses: list[int]) -> None:
    operator = small()
    plan = await operator.plan(options=options())
    world = simulated_world(operator.model)
    api = OnePod(world.clock, retry_after, len(pauses))
    pool = plan.pools[0]
    context = step_context(plan, Worker(pool.nodes[0], pool), replace(world, cluster=cast("Any", api)))
    evictions = Evictions(context, lambda _: None, WaitLimit(900, 900))
    await evictions.begin()
    await context.until("w1 drained", 900, evictions.round)
    assert [round(after - before) for before, after in pairwise(api.asked)] == pauses


async def test_a_control_plane_is_never_skipped() -> None:
    plan = await small().plan(options=options(PoolOptions(on_drain_timeout="skip-node")))
    for stage in plan.hops[0].stages:
        drains = [drain.on_timeout for drain in stage.steps_of(DrainNode)]
        assert drains == ([] if not drains else ["skip-node" if stage.stage == "workers" else "stop"])
