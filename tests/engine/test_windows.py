"""A maintenance window holds the control planes of a hop until all of them fit, and never stops between two of them."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StoppedError, WindowClosedError
from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options, PoolOptions
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from tests.support import golden
from tests.support.campaigns import KILLED, Scheduler, scheduler
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers, when_step_ends
from tests.support.windows import EVENING, set_clock, window_for_workers_only

OPTIONS = Options(availability_probe=False, pool_options=PoolOptions(window=EVENING))
NOON, OPENS, NEXT_NOON, OPENS_AGAIN = (f"2026-01-0{day}T{hour}:00:00" for day in (1, 2) for hour in (12, 22))
CONTROL_PLANES = {"cp1", "cp2", "cp3"}


@pytest.mark.slow
async def test_control_planes_start_only_if_all_fit_and_then_finish() -> None:
    operator = Operator(sample(workers=1))
    plan = await operator.plan(options=OPTIONS)
    for now, reason in ((NOON, "is not open"), ("2026-01-01T22:30:00", "2280 s")):
        set_clock(operator.model, now)
        with golden.raises(WindowClosedError, reason, "v1.35.4/backup"):
            await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    assert "backup-etcd" not in {record.action for record in operator.model.trace}
    set_clock(operator.model, OPENS_AGAIN)
    when_step_ends(operator, "cp1", "unmark-node", lambda: set_clock(operator.model, "2026-01-03T12:00:00"))
    with pytest.raises(WindowClosedError, match=r"v1\.35\.4/workers"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == CONTROL_PLANES


async def test_a_plan_with_a_window_for_workers_only_upgrades_control_planes_at_any_time() -> None:
    operator = Operator(sample(control_planes=1, workers=1))
    with pytest.raises(WindowClosedError, match=r"v1\.35\.4/workers"):
        await operator.apply(window_for_workers_only(await operator.plan(options=OPTIONS)))
    assert changed_nodes(operator.model) == {"cp1"}


KILLS = {
    "in the trial": (Fault(kind="client-kill", call="nodes.start", node="cp2", action="try-control-plane"), set()),
    "after the first drain": (
        Fault(kind="client-kill", call="nodes.start", action="replace-control-plane"),
        CONTROL_PLANES,
    ),
    "between two control planes": (
        Fault(kind="client-kill", call="journal.append", path="target-done v1.35.4/first-control-plane/cp1"),
        CONTROL_PLANES,
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("kill", "changed"), KILLS.values(), ids=KILLS)
async def test_without_a_journal_the_nodes_show_whether_control_planes_have_started(kill: Fault, changed: set) -> None:
    job = await scheduler(OPTIONS, control_planes=3, workers=1)
    job.model.faults.add(kill)
    set_clock(job.model, OPENS)
    assert await job.apply() == KILLED
    set_clock(job.model, NEXT_NOON)
    assert (await job.apply(), (await job.read_state()).state) == (8, "waiting")
    assert changed_nodes(job.model) == changed


WORKER_KILLS = {
    "in the drain": Fault(kind="client-kill", call="journal.append", path="step-done v1.35.4/workers/w1/drain-node"),
    "in an action": Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet", moment="after"),
}


@pytest.mark.repeated
@pytest.mark.parametrize("kill", WORKER_KILLS.values(), ids=WORKER_KILLS)
async def test_without_a_journal_a_drained_worker_is_finished_and_a_prepared_one_waits(kill: Fault) -> None:
    job = await scheduler(OPTIONS)
    job.model.faults.add(kill)
    set_clock(job.model, OPENS)
    assert await job.apply() == KILLED
    set_clock(job.model, NEXT_NOON)
    assert (await job.apply(), (await job.read_state()).state) == (8, "waiting")
    assert _workers(job) == {"w1": ("v1.35.4", False), "w2": ("v1.34.4", False)}


@pytest.mark.slow
async def test_without_a_journal_the_records_on_a_worker_show_that_its_turn_began() -> None:
    job = await scheduler(OPTIONS)
    hop = job.plan.hops[0]
    stages = tuple(
        replace(stage, steps=tuple(one for one in stage.steps if not isinstance(one.step, DrainNode | UncordonNode)))
        if stage.works_on_pool
        else stage
        for stage in hop.stages
    )
    job.plan = replace(job.plan, hops=(replace(hop, stages=stages),))
    job.model.faults.add(WORKER_KILLS["in an action"])
    set_clock(job.model, OPENS)
    assert await job.apply() == KILLED
    set_clock(job.model, NEXT_NOON)
    assert await job.apply() == 8
    assert _workers(job) == {"w1": ("v1.35.4", False), "w2": ("v1.34.4", False)}
    assert RUN_LABEL not in job.model.node_object(job.model.nodes["w1"])["metadata"]["labels"]


def _workers(job: Scheduler) -> dict[str, tuple[str, bool]]:
    """The kubelet's version of each worker, and whether it is cordoned."""
    return {
        name: (str(node.kubelet.version), bool(job.model.node_object(node)["spec"].get("unschedulable")))
        for name, node in job.model.nodes.items()
        if name not in CONTROL_PLANES
    }


@pytest.mark.slow
async def test_a_campaign_starts_and_continues_only_inside_the_window() -> None:
    model = sample(control_planes=1, workers=0)
    job = Scheduler(model, await Operator(model).plan("v1.36.3", replace(OPTIONS, via=(Version.parse("v1.35.4"),))))
    set_clock(job.model, NOON)
    assert (await job.apply(), job.model.trace, await leftovers(job.model)) == (8, [], [])
    assert (await job.read_state()).opens.isoformat() == f"{OPENS}+00:00"
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", action="kubeadm-apply"))
    set_clock(job.model, OPENS)
    assert await job.apply() == KILLED
    set_clock(job.model, NEXT_NOON)
    assert await job.apply() == 8
    assert_upgraded(job.model, "v1.35.4")
    landed = len(job.model.landed)
    assert (await job.apply(), len(job.model.landed)) == (8, landed)
    set_clock(job.model, OPENS_AGAIN)
    assert await job.apply() == 0
    assert_upgraded(job.model, "v1.36.3")


@pytest.mark.slow
async def test_the_second_step_of_an_upgrade_waits_for_a_window_too() -> None:
    operator = Operator(sample(control_planes=1, workers=0))
    plan = await operator.plan(options=replace(OPTIONS, two_step=True))
    set_clock(operator.model, OPENS)
    with golden.raises(StoppedError):
        await operator.apply(plan)
    set_clock(operator.model, NEXT_NOON)
    with pytest.raises(WindowClosedError, match=r"v1\.35\.4/end-emulation"):
        await operator.apply(plan)


async def test_a_cluster_without_workers_prepares_and_cleans_up_outside_the_window() -> None:
    plan = await Operator(sample(control_planes=1, workers=0)).plan(options=OPTIONS)
    stages = plan.hops[0].stages
    assert not any(stage.workers_in_parallel for stage in stages)
    assert [stage.stage for stage in stages if stage.window is None] == ["prepare", "clean-up"]
