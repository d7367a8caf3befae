"""The estimate of a run's duration, and what it learns from."""

import re
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.applying.perform import perform
from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.engine.run_state.events import Estimate, StageBegins
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.facts.pace import Pace, pace_of
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.run.journal_entry import Entry, encode_entry
from kubectl_upgrade.model.run.journal_event import StepDone
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.progress import ProgressTracker
from kubectl_upgrade.review.estimate import estimate, estimate_beside_review
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator
from tests.support.sample_facts import sample_facts

MIB = 2**20


async def _plan(control_planes=1, workers=1, to="v1.35.4", **options):
    return await Operator(sample(control_planes, workers)).plan(to, Options(**options))


async def _apply(operator, plan):
    """Apply as the command does. Returns its estimate and its history."""
    events = []
    options = ApplyOptions(who="ops", watch=events.append, stop=Stop())
    history = await perform(operator.world(), plan, options, confirm=False)
    [expected] = [event for event in events if isinstance(event, Estimate)]
    return expected, history


# Durations that `make bench-upgrade` has measured
@pytest.mark.parametrize(
    ("control_planes", "workers", "mib", "real"),
    [(1, 1, 0, 180), (1, 1, 0, 198), (1, 1, 500, 175), (1, 1, 500, 227), (3, 2, 0, 487), (3, 2, 0, 510)],
)
async def test_it_is_within_a_factor_of_two_of_measured_upgrades(control_planes, workers, mib, real):
    assert real / 2 < estimate(await _plan(control_planes, workers), Pace(etcd_bytes=mib * MIB)).seconds < real * 2


def test_the_pace_has_the_longest_grace_period_and_the_fastest_response():
    facts = sample_facts()
    pods = tuple(
        MovingPod(namespace="shop", name=f"web-{grace}", node=node, managed=True, grace_seconds=grace)
        for node, grace in (("w1", 600), ("w1", 30), ("w2", 10))
    )
    asked = {"cp1": (100, 130), "cp2": (100, 112), "cp3": (100, 114), "w1": (100, 101), "w2": (100, 101)}
    facts = replace(
        facts, pods=pods, hosts={name: replace(one, asked=asked[name]) for name, one in facts.hosts.items()}
    )
    size = facts.hosts["cp1"].etcd.db_size
    assert pace_of(facts, timed=True) == Pace(grace_seconds={"w1": 600, "w2": 10}, etcd_bytes=size, answer_seconds=12)
    assert pace_of(facts, timed=False).answer_seconds == 0


async def test_each_basis_prolongs_its_own_steps_and_is_named():
    plan = await _plan(1, 2)
    typical = estimate(plan)

    def longer(pace):
        found = estimate(plan, pace)
        assert found.seconds > typical.seconds
        return {step for step, seconds in found.control_planes.items() if seconds > typical.control_planes[step]}

    assert longer(Pace(grace_seconds={"cp1": 600})) == {"drain-node"}
    with_data = longer(Pace(etcd_bytes=500 * MIB))
    assert {"backup-etcd", "try-control-plane", "replace-control-plane"} <= with_data
    assert not with_data & {"kubeadm-apply", "pull-images"}
    assert longer(Pace(answer_seconds=20)) == typical.control_planes.keys() - {"drain-node", "take-pod-baseline"}
    assert estimate(plan, Pace(grace_seconds={"w1": 600, "w2": 200})).others["drain-node"] == 200
    everything = Pace(grace_seconds={"w1": 600}, etcd_bytes=500 * MIB, answer_seconds=20)
    golden.check([typical.line, estimate(plan, everything).line], "500 MiB")


# The upgrade benchmark on the EPYC, whose estimate shows that its nodes have responded within 5 s
@pytest.mark.parametrize(("prepared", "real"), [((), 259), (("v1.37.3",), 188)])
async def test_it_is_close_to_measured_upgrades_on_fast_nodes(prepared, real):
    model = sample(3, 2, "v1.36.3")
    plan = await Operator(model).plan("v1.37.3")
    stages = tuple(stage for stage in plan.hops[0].stages if "etcd" not in stage.stage)  # it needed no patch of etcd
    plan = replace(plan, hops=(replace(plan.hops[0], stages=stages),))
    pace = Pace(grace_seconds={"cp1": 30, "w1": 30, "w2": 30}, answer_seconds=5, prepared=frozenset(prepared))
    assert real < estimate(plan, pace).seconds < real * 1.5


async def test_fast_nodes_shorten_neither_downloads_nor_drains_and_slow_nodes_nothing():
    plan = await _plan()
    typical = estimate(plan).control_planes

    def shorter(answer_seconds):
        steps = estimate(plan, Pace(answer_seconds=answer_seconds)).control_planes
        return {step for step, seconds in steps.items() if seconds < typical[step]}

    assert "replace-control-plane" in shorter(1)
    assert not shorter(1) & {"fetch-packages", "pull-images", "drain-node"}
    assert not shorter(10)


async def test_nodes_that_are_neither_fast_nor_slow_are_not_called_both():
    line = estimate(await _plan(), Pace(answer_seconds=7)).line
    golden.check(line, "response time")


async def test_kubeadm_is_quick_only_after_the_components_were_replaced():
    after, alone = [estimate(await _plan(one_restart=one)).control_planes["kubeadm-apply"] for one in (True, False)]
    assert alone > 5 * after


async def test_workers_are_counted_in_batches_after_the_first():
    async def drains(workers):
        """How many drains of ten minutes the run waits for."""
        plan = await _plan(1, workers, max_unavailable="4")
        slow = Pace(grace_seconds={node.name: 1200 for pool in plan.pools for node in pool.nodes})
        return round((estimate(plan, slow).seconds - estimate(plan).seconds) / 600)

    assert [await drains(workers) for workers in (1, 2, 5, 6)] == [1, 2, 2, 3]


@pytest.mark.slow
async def test_the_next_run_learns_from_the_last_one():
    operator = Operator(sample(1, 2))
    first, history = await _apply(operator, await operator.plan())
    assert history.estimate == first.seconds
    drains = [seconds for step, seconds in history.seconds.items() if "/workers/" in step and "drain-node" in step]

    second, history = await _apply(operator, await operator.plan("v1.36.3"))
    assert second.others["drain-node"] == pytest.approx(sum(drains) / 2, abs=0.1)
    assert second.others["drain-node"] != first.others["drain-node"]
    assert second.seconds == pytest.approx(history.total_seconds, rel=0.3)


@pytest.mark.slow
async def test_a_resumed_run_estimates_what_is_left():
    operator = Operator(sample(1, 2))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", node="w2", action="replace-kubelet"))
    left, _ = await _apply(operator, plan)
    assert "replace-control-plane" not in left.control_planes
    assert 0 < left.seconds < estimate(plan).seconds / 2


async def test_it_leaves_out_what_prepare_has_done():
    operator = Operator(sample(1, 1))
    plan = await operator.plan()

    async def estimated():
        return estimate(plan, (await examine(operator.world(), plan)).pace)

    before = await estimated()
    await Preparation(world=operator.world(), plan=plan, watch=lambda _: None, stop=Stop()).prepare()
    after = await estimated()
    shorter = {step for step, seconds in after.control_planes.items() if seconds < before.control_planes[step]}
    assert shorter == {"fetch-packages", "pull-images", "try-control-plane"}
    assert after.seconds < before.seconds - 20
    golden.check(after.line, "prepare")


async def test_prepare_shortens_only_the_first_hop_of_its_own_version():
    plan = await _plan(to="v1.36.3")
    whole = estimate(plan).control_planes["pull-images"]
    assert estimate(plan, Pace(prepared=frozenset({"v1.35.4"}))).control_planes["pull-images"] == whole / 2
    assert estimate(plan, Pace(prepared=frozenset({"v1.35.3"}))) == estimate(plan)


@pytest.mark.parametrize(
    ("drains", "expected"), [([590], 6), ([590, 20], 20), ([20, 590, 30], 25), ([590, 570], 580), ([50], 50)]
)
async def test_one_stuck_drain_is_not_expected_again(drains, expected):
    events = [StepDone(f"v1.35.4/workers/w{number}/drain-node", seconds=took) for number, took in enumerate(drains)]
    earlier = [encode_entry(Entry("2026-01-01T00:00:00.000+00:00", event)) for event in events]
    assert estimate(await _plan(), earlier=earlier).others["drain-node"] == expected


async def test_the_remaining_time_on_a_terminal_starts_at_the_estimate():
    plan = await _plan()
    expected, tracker = estimate(plan, Pace(answer_seconds=40)), ProgressTracker(plan, 0)
    tracker.take(expected, 0)
    tracker.take(StageBegins("v1.35.4", "prepare", ("cp1", "w1")), 0)
    assert tracker.left(0) == pytest.approx(expected.seconds, abs=1)


async def test_plan_names_the_estimate_of_show_if_it_has_another_one():
    plan = await _plan(1, 2)
    shown = review(plan).summary["Duration"]
    assert estimate_beside_review(plan, Pace(), ()).line == shown
    line = estimate_beside_review(plan, Pace(grace_seconds={"w1": 600}), ()).line
    golden.check(line, "grace periods", "`show`")
    figures = re.search(r"\d.*per worker\)", shown)[0]
    assert line.endswith(figures)
    assert figures not in line.partition(";")[0]
