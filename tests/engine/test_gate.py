"""The checks right before a control plane or worker is touched: when they pass, wait and fail."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, cast

import pytest

from kubectl_upgrade.engine.gates.capacity import wait_for_capacity
from kubectl_upgrade.engine.gates.control_plane_gate import control_plane_may_stop
from kubectl_upgrade.engine.gates.drain_gate import DrainTimes, is_drained
from kubectl_upgrade.engine.gates.gate import may_prepare_ahead, pass_gate
from kubectl_upgrade.engine.health.health_gate import HealthGate
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.events import Event, Note
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import Run, Stop
from kubectl_upgrade.model.errors import StepError, StoppedError, WindowClosedError
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RUN_LABEL
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Plan, Waiver
from kubectl_upgrade.planfile.stages.targets import StageTarget, node_targets
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.world import Clock, Fence, Journal
from tests.support.operator import Operator
from tests.support.output import lines_with
from tests.support.stages import stage_named

RUN8 = "0badcafe"
KUBEONE = "kubeone.io/upgrade-in-process"
WAIVER = Waiver(check="no-upgrade-in-process", kubeadm_errors=(), reason="known", until="2999-01-01")


def _object(model: ModelCluster, name: str) -> Any:
    return model.node_object(model.nodes[name])


def _mark(name: str) -> Callable[[ModelCluster], None]:
    def change(model: ModelCluster) -> None:
        _object(model, name)["metadata"]["labels"][KUBEONE] = ""

    return change


def _cordon(name: str, short_run_id: str = "") -> Callable[[ModelCluster], None]:
    def change(model: ModelCluster) -> None:
        _object(model, name)["spec"]["unschedulable"] = True
        if short_run_id:
            _object(model, name)["metadata"].setdefault("annotations", {})[CORDON_ANNOTATION] = short_run_id

    return change


def _unready(name: str) -> Callable[[ModelCluster], None]:
    """The node's kubelet has been silent for long."""

    def change(model: ModelCluster) -> None:
        model.nodes[name].heartbeat_lost = model.now - 1000

    return change


def _recover(model: ModelCluster, name: str) -> None:
    model.nodes[name].heartbeat_lost = None


def _replaced(name: str) -> Callable[[ModelCluster], None]:
    def change(model: ModelCluster) -> None:
        _object(model, name)["metadata"]["uid"] = "another"

    return change


def _stopped(name: str, component: str) -> Callable[[ModelCluster], None]:
    def change(model: ModelCluster) -> None:
        model.nodes[name].static_pods[component].running = False

    return change


async def _check(  # noqa: PLR0913 - each changes the situation
    change: Callable[[ModelCluster], None],
    *,
    name: str = "cp1",
    disrupted: bool = False,
    control_planes: int = 3,
    edit: Callable[[Plan], Plan] = lambda plan: plan,
    api: bool = True,
    just_verified: bool = False,
) -> float:
    """Make a plan, change something, then run the check. Returns its duration in seconds."""
    operator = Operator(sample(control_planes, 1))
    plan = edit(await operator.plan())
    world = simulated_world(operator.model)
    change(operator.model)
    began = world.clock.monotonic()
    await control_plane_may_stop(
        world, plan, name, short_run_id=RUN8, disrupted=disrupted, api=api, just_verified=just_verified
    )
    return world.clock.monotonic() - began


STOPS: dict[str, tuple[Callable[[ModelCluster], None], str]] = {
    "another is not Ready": (_unready("cp2"), "cp2 is not Ready"),
    "another was cordoned": (_cordon("cp3"), "cp3 was cordoned after the plan was created"),
    "another was cordoned by another run": (_cordon("cp3", "deadbeef"), "cp3 was cordoned after the plan"),
    "another was replaced": (_replaced("cp2"), "the plan's Node cp2 no longer exists"),
    "this one was replaced": (_replaced("cp1"), "the plan's Node cp1 no longer exists"),
    "another is marked": (_mark("cp2"), "cp2 is marked as being upgraded by KubeOne"),
    "this one is marked": (_mark("cp1"), "cp1 is marked as being upgraded by KubeOne"),
    "another's API server is away": (_stopped("cp2", "kube-apiserver"), "the API server on cp2 is not ready"),
    "another's member is away": (_stopped("cp3", "etcd"), "etcd"),
    "its own member is away": (_stopped("cp1", "etcd"), "cp1: etcd did not answer"),
    "another does not answer": (lambda model: cut_ssh(model, model.nodes["cp2"], 1000), "cp2"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", STOPS)
async def test_no_control_plane_is_touched(name: str) -> None:
    change, message = STOPS[name]
    with pytest.raises(StepError) as stopped:
        await _check(change)
    assert "timed out after 60 s waiting for a healthy control plane before changing cp1: " in stopped.value.message
    assert message in stopped.value.message


PASSES: dict[str, tuple[Callable[[ModelCluster], None], dict[str, Any]]] = {
    "nothing is wrong": (lambda _: None, {}),
    "its own API server is away": (_stopped("cp1", "kube-apiserver"), {}),
    "it is not Ready itself": (_unready("cp1"), {}),
    "it is cordoned itself": (_cordon("cp1"), {}),
    "another was cordoned by this run": (_cordon("cp3", RUN8), {}),
    "its own member is away because its upgrade has started": (_stopped("cp1", "etcd"), {"disrupted": True}),
    "Nodes are not read without an API": (_unready("cp2"), {"api": False}),
    "a mark that is waived": (_mark("cp2"), {"edit": lambda plan: replace(plan, waivers=(WAIVER,))}),
    "the only control plane": (_unready("cp1"), {"control_planes": 1}),
}


@pytest.mark.repeated
@pytest.mark.parametrize("name", PASSES)
async def test_the_control_plane_may_be_touched(name: str) -> None:
    change, how = PASSES[name]
    assert 1 <= await _check(change, **how) < 10, "it checks three times, half a second apart"


@pytest.mark.slow
async def test_nodes_are_checked_only_once_right_after_waiting_for_etcd() -> None:
    assert await _check(lambda _: None, just_verified=True) < await _check(lambda _: None) / 2

    def later(model: ModelCluster) -> None:
        _unready("cp2")(model)
        model.later(5.0, lambda: _recover(model, "cp2"))

    assert await _check(later, just_verified=True) > 5 + 1, "after a failed check three have to succeed in a row"
    with pytest.raises(StepError, match="cp3: etcd did not answer"):
        await _check(_stopped("cp3", "etcd"), just_verified=True)


@pytest.mark.slow
async def test_nodes_are_checked_only_once_after_the_previous_node_was_waited_for() -> None:
    operator = Operator(sample(3, 1))
    gates = (await operator.apply(await operator.plan())).gates
    first, second = "v1.35.4/first-control-plane/cp1", "v1.35.4/other-control-planes/cp2"
    assert gates[second] < gates[first] / 2


async def test_a_control_plane_that_was_cordoned_in_the_plan_may_stay_cordoned() -> None:
    def known(plan: Plan) -> Plan:
        return replace(
            plan, control_planes=tuple(replace(one, cordoned=one.name == "cp3") for one in plan.control_planes)
        )

    assert await _check(_cordon("cp3"), edit=known) < 10


async def test_only_the_started_nodes_own_etcd_member_may_be_away() -> None:
    with pytest.raises(StepError, match="cp2: etcd did not answer"):
        await _check(_stopped("cp2", "etcd"), disrupted=True)


async def test_two_etcd_members_keep_no_quorum() -> None:
    with pytest.raises(StepError, match=r"2 members .*quorum") as stopped:
        await _check(lambda _: None, control_planes=2)
    assert stopped.value.fix.startswith("add a control plane")


async def test_a_control_plane_waits_for_another_one_that_recovers() -> None:
    def later(model: ModelCluster) -> None:
        _unready("cp2")(model)
        model.later(20.0, lambda: _recover(model, "cp2"))

    assert 20 <= await _check(later) < 30


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("share", "size", "most"),
    [
        (None, 9, 1),
        ("1", 9, 1),
        ("3", 9, 3),
        ("10%", 9, 1),
        ("10%", 20, 2),
        ("50%", 5, 2),
        ("100%", 7, 7),
        ("1%", 1, 1),
    ],
)
async def test_max_unavailable_gives_the_number_of_workers_at_a_time(share: str | None, size: int, most: int) -> None:
    plan = await Operator(sample(3, 1)).plan()
    assert replace(stage_named(plan.hops[0], "workers"), max_unavailable=share).most_unavailable(size) == most


@dataclass
class Pool:
    """A run that is about to upgrade workers, `most` of which may be unavailable at once."""

    model: ModelCluster
    run: Run
    plan: Plan
    most: int
    events: list[Event]

    async def ask(self, name: str, *, disrupted: bool = False) -> float:
        (worker,) = (t for t in node_targets(self.plan) if isinstance(t, Worker) and t.name == name)
        stage = replace(stage_named(self.plan.hops[0], "workers"), max_unavailable=str(self.most))
        began = self.run.world.clock.monotonic()
        await wait_for_capacity(self.run, worker, stage, disrupted=disrupted)
        return self.run.world.clock.monotonic() - began


async def _pool(workers: int = 4, most: int = 2) -> Pool:
    operator = Operator(sample(3, workers))
    plan = await operator.plan()
    nobody = cast("History", None)  # this check reads no history
    run = Run(
        world=simulated_world(operator.model),
        plan=plan,
        fence=Fence(RUN8 * 4, 1, "o" * 16),
        history=nobody,
        watch=operator.events.append,
        stop=Stop(),
    )
    return Pool(operator.model, run, plan, most, operator.events)


@pytest.mark.slow
async def test_the_next_worker_waits_when_the_limit_is_reached() -> None:
    pool = await _pool()
    assert [await pool.ask("w1"), await pool.ask("w2")] < [1, 1]
    assert pool.run.working_on == {"w1", "w2"}
    pool.model.later(30.0, lambda: pool.run.working_on.discard("w1"))
    assert 30 <= await pool.ask("w3") < 40
    assert pool.run.working_on == {"w2", "w3"}


@pytest.mark.slow
async def test_workers_that_are_down_count_towards_the_limit_once() -> None:
    pool = await _pool(5, 2)
    assert await pool.ask("w1") < 1
    _unready("w1")(pool.model)
    assert await pool.ask("w2") < 1.1  # waits until the Nodes are read again
    pool.run.working_on.clear()
    _unready("w2")(pool.model)
    with pytest.raises(StepError) as full:
        await pool.ask("w3")
    assert "timed out after 300 s waiting for enough available nodes in pool workers" in full.value.message
    assert lines_with(full.value.message, "2 of", "5 nodes", "(w1, w2)")
    assert "maxUnavailable is 2" in full.value.message
    assert pool.run.working_on == set()


async def test_a_worker_starts_when_another_has_recovered() -> None:
    pool = await _pool(3, 1)
    _unready("w2")(pool.model)
    pool.model.later(100.0, lambda: _recover(pool.model, "w2"))
    assert 100 <= await pool.ask("w1") < 120
    assert pool.run.working_on == {"w1"}
    (note,) = (event.line for event in pool.events if isinstance(event, Note))
    assert note.startswith("not starting more workers of pool workers: 1 of its 3 nodes is not Ready")


@pytest.mark.slow
async def test_a_started_worker_does_not_block_itself() -> None:
    pool = await _pool(3, 1)
    _unready("w1")(pool.model)
    _cordon("w1", RUN8)(pool.model)
    assert await pool.ask("w1", disrupted=True) < 2
    pool.run.working_on.clear()
    with pytest.raises(StepError, match="maxUnavailable is 1"):
        await pool.ask("w2")
    with pytest.raises(StepError, match="maxUnavailable is 1"):
        await pool.ask("w1")


@pytest.mark.parametrize("short_run_id", ["", "deadbeef"])
async def test_workers_cordoned_by_others_do_not_count(short_run_id: str) -> None:
    pool = await _pool(3, 1)
    _cordon("w2", short_run_id)(pool.model)
    assert await pool.ask("w1") < 1


@pytest.mark.slow
async def test_workers_left_cordoned_by_this_run_count_unless_the_asking_one_is_away_too() -> None:
    pool = await _pool(3, 1)
    _cordon("w2", RUN8)(pool.model)
    for disrupted in (True, False):  # w1 itself is schedulable
        with pytest.raises(StepError, match=r"by this run \(w2\)"):
            await pool.ask("w1", disrupted=disrupted)
    _cordon("w1", RUN8)(pool.model)
    assert await pool.ask("w1", disrupted=True) < 2


async def test_a_worker_that_others_are_upgrading_is_not_touched() -> None:
    pool = await _pool()
    _mark("w2")(pool.model)
    assert await pool.ask("w1") < 1
    with pytest.raises(StepError, match="w2 is marked as being upgraded by KubeOne") as marked:
        await pool.ask("w2")
    assert marked.value.fix.startswith("wait for that upgrade to finish")
    pool.run.plan = replace(pool.plan, waivers=(WAIVER,))
    assert await pool.ask("w2") < 1.1  # waits until the Nodes are read again


async def test_two_workers_that_start_together_respect_the_limit() -> None:
    pool = await _pool(4, 1)
    pool.model.later(50.0, pool.run.working_on.clear)
    first, second = sorted(await asyncio.gather(pool.ask("w1"), pool.ask("w2")))
    assert first < 1
    assert 50 <= second < 60


async def _first_worker(history=None, spent=0.0, **stage):
    """A run that has reached w1, in a stage with these settings, at midnight."""
    pool = await _pool()
    hop = pool.plan.hops[0]
    stage_target = StageTarget(
        hop, replace(stage_named(hop, "workers"), **stage), next(t for t in node_targets(pool.plan) if t.name == "w1")
    )
    pool.run.history = history or _history()
    pool.run.state(DrainTimes).seconds[f"{hop.to}/{stage_target.stage.stage}"] = spent
    pool.run.state(HealthGate).baseline_is_fresh = True  # tests of the health gate are elsewhere
    return pool, stage_target


async def _pass(*, disrupted: bool = False, **situation: Any) -> None:
    """Ask whether w1 may start."""
    pool, stage_target = await _first_worker(**situation)
    if disrupted:
        _cordon("w1", RUN8)(pool.model)
        pool.run.history.steps_done.add(f"{stage_target}/drain-node")
    await pass_gate(pool.run, stage_target, Phase.DISRUPTED if disrupted else Phase.UNTOUCHED)
    assert pool.run.working_on == {"w1"}


def _history(**state: Any) -> History:
    return History(journal=cast("Journal", None), clock=cast("Clock", None), **state)


async def test_a_worker_starts_only_if_it_will_be_done_before_the_window_closes() -> None:
    await _pass(window=Window(from_="23:00", to="01:00", zone="UTC"))
    with pytest.raises(WindowClosedError, match=r"is not open; it opens again on Thu 2026-01-01 01:00 UTC"):
        await _pass(window=Window(from_="01:00", to="02:00", zone="UTC"))
    soon = Window(from_="23:00", to="00:10", zone="UTC")
    with pytest.raises(WindowClosedError, match=r"a node needs 1200 s \(no node has finished yet"):
        await _pass(window=soon)
    later = Window(from_="23:00", to="00:18", zone="UTC")
    await _pass(window=later, history=_history(slowest={"v1.35.4/workers": 100.0}))
    with pytest.raises(WindowClosedError, match=r"1100 s .*slowest node so far, plus the drain timeout"):
        await _pass(window=later, history=_history(slowest={"v1.35.4/workers": 200.0}))


async def test_no_worker_starts_once_the_drains_have_taken_their_time() -> None:
    await _pass(drain_limit_seconds=60, spent=59.0)
    with pytest.raises(StoppedError, match=r"drains .* 60 s .*limit .*60 s"):
        await _pass(drain_limit_seconds=60, spent=60.0)


async def test_a_drained_worker_is_finished_whatever_the_time() -> None:
    await _pass(
        disrupted=True, window=Window(from_="01:00", to="02:00", zone="UTC"), drain_limit_seconds=60, spent=60.0
    )


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("cordoned", "in_journal", "epoch", "expected"),
    [
        pytest.param("w1", True, 1, True, id="finished"),
        pytest.param("w1", False, 1, False, id="interrupted"),
        pytest.param("w2", True, 1, False, id="uncordoned since"),
        pytest.param("w1", False, 2, True, id="taken over without the journal"),
    ],
)
async def test_a_worker_counts_as_drained_from_its_drain_until_it_is_uncordoned(cordoned, in_journal, epoch, expected):
    pool, stage_target = await _first_worker(_history(epoch=epoch))
    pool.run.fence = replace(pool.run.fence, epoch=epoch)
    _object(pool.model, "w1")["metadata"]["labels"][RUN_LABEL] = RUN8
    _cordon(cordoned, RUN8)(pool.model)
    if in_journal:
        pool.run.history.steps_done.add(f"{stage_target}/drain-node")
    assert await is_drained(pool.run, *stage_target) is expected


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("situation", "expected"),
    [
        # a worker is expected to take 20 minutes
        pytest.param({"window": Window(from_="23:00", to="00:50", zone="UTC")}, True, id="time for two workers"),
        pytest.param({"window": Window(from_="23:00", to="00:30", zone="UTC")}, False, id="time for one worker"),
        pytest.param({"drain_limit_seconds": 60, "spent": 60.0}, False, id="drain limit reached"),
        pytest.param({"prepare_ahead": False}, False, id="not in the plan"),
    ],
)
async def test_a_worker_prepares_ahead_only_if_its_turn_will_come(situation, expected):
    pool, stage_target = await _first_worker(**situation)
    assert await may_prepare_ahead(pool.run, stage_target, Phase.UNTOUCHED) is expected


@pytest.mark.repeated
@pytest.mark.parametrize("change", [_unready, _mark, _replaced])
async def test_a_worker_that_its_gate_would_reject_does_not_prepare_ahead(change):
    pool, stage_target = await _first_worker()
    change("w1")(pool.model)
    assert not await may_prepare_ahead(pool.run, stage_target, Phase.UNTOUCHED)


async def test_a_worker_prepares_ahead_only_until_it_has_passed_its_gate():
    pool, stage_target = await _first_worker()
    allowed = [phase for phase in Phase if await may_prepare_ahead(pool.run, stage_target, phase)]
    assert allowed == [Phase.UNTOUCHED, Phase.PREPARED]


@pytest.mark.slow
async def test_a_resumed_control_plane_may_lack_its_etcd_member_only_if_the_run_has_disrupted_it():
    pool = await _pool()
    pool.run.history = _history()
    hop = pool.plan.hops[0]
    stage = next(stage for stage in hop.stages if stage.stage == "first-control-plane")
    stage_target = StageTarget(hop, stage, pool.plan.control_planes[0])
    _object(pool.model, "cp1")["metadata"]["labels"][RUN_LABEL] = RUN8
    _stopped("cp1", "etcd")(pool.model)
    await pass_gate(pool.run, stage_target, Phase.DISRUPTED)
    with pytest.raises(StepError, match="cp1: etcd did not answer"):
        await pass_gate(pool.run, stage_target, Phase.ADMITTED)
