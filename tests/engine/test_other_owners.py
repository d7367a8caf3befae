"""The pods of Jobs and operators have to be replaced too, unless their owner no longer wants them."""

import pytest

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import POD_SETS
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.regressions.other_owners import OtherOwners
from tests.support import harm
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import crash, finish, stop
from tests.support.operator import when_step_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.workloads import add_job, add_pod, add_replica, ready


@pytest.mark.repeated
@pytest.mark.parametrize("denied", [(), ("get kafka",)])
async def test_an_operator_that_does_not_recreate_a_pod_stops_the_run_also_after_a_takeover(denied):
    operator = small()
    operator.model.denied.update(denied)
    harm.idle_operator(operator.model, ("w1", "w2", "w3"))
    plan = await operator.plan(options=options())
    assert "StrimziPodSet shop/kafka has 2 of 3" in (await stop(operator, plan)).message
    assert "shop/kafka" in (await stop(operator.successor(), plan, await operator.run_id())).fix
    assert ready(operator.model, "kafka") == 2


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "denied"), [(200, ()), (50, ("get kafka",))])
async def test_the_next_worker_waits_for_a_slow_operator(seconds, denied):
    operator, seen = small(), []
    model = operator.model
    harm.idle_operator(model, ("w1",))
    model.denied.update(denied)

    def recreate_later():
        model.later(seconds, lambda: add_replica(model, "kafka", "kafka-new", "w1", owner=harm.POD_SET))
        when_step_begins(operator, "w2", "drain-node", lambda: seen.append(ready(model, "kafka")))

    when_step_ends(operator, "w1", "unmark-node", recreate_later)
    await finish(operator, await operator.plan(options=options()))
    assert seen == [1]


@pytest.mark.repeated
@pytest.mark.parametrize("change", ["deleted", "edited", "had a surge pod", "forbidden"])
async def test_an_operator_that_may_want_fewer_pods_does_not_stop_the_run(change):
    operator = small()
    model = operator.model
    harm.idle_operator(model, ("w1",))
    owner = model.store.find(POD_SETS, "kafka", "shop")
    if change == "deleted":
        when_step_ends(operator, "w1", "drain-node", lambda: harm.delete(model, POD_SETS, owner))
    elif change == "edited":
        when_step_ends(operator, "w1", "drain-node", lambda: owner["metadata"].update(generation=2))
    elif change == "had a surge pod":
        owner["spec"]["replicas"] = 0
    else:
        model.denied.add("get kafka")
    await finish(operator, await operator.plan(options=options()))
    assert bool(lines_with(notes(operator), "shop/kafka", "not readable")) == (change == "forbidden")


@pytest.mark.slow
@pytest.mark.parametrize("spec", [{"instances": 1}, {"pods": [{}]}])
async def test_an_edit_that_does_not_lower_the_replicas_is_no_scale_down(spec):
    operator = small(workers=1)
    harm.idle_operator(operator.model, ("w1",))
    owner = operator.model.store.find(POD_SETS, "kafka", "shop")
    owner["spec"] = spec
    when_step_ends(operator, "w1", "drain-node", lambda: owner["metadata"].update(generation=2))
    assert "shop/kafka" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.parametrize(
    ("name", "api_version"),
    [
        ("shop/../secrets", harm.POD_SET[0]),
        ("../kafka", harm.POD_SET[0]),
        ("shop/kafka", "../api/v1"),
        ("shop/a", "v1"),
    ],
)
async def test_an_owner_reference_cannot_choose_the_path_of_a_request(name, api_version):
    model = small().model
    model.api_cut_until = float("inf")  # any request would result in an owner without a generation
    owners = OtherOwners(simulated_world(model).cluster)
    assert await owners.record(Workload("StrimziPodSet", name), api_version) is None
    assert await owners.record(Workload("StrimziPodSet", "shop/kafka"), harm.POD_SET[0]) is not None


def without_new_pods(model, job):
    start = model.workloads.start
    model.workloads.start = lambda owner, *rest, **how: None if owner is job else start(owner, *rest, **how)


@pytest.mark.slow
@pytest.mark.parametrize("replacement", ["is not created", "does not start"])
async def test_a_job_that_does_not_get_its_pod_back_stops_the_run(replacement):
    operator = small()
    job = add_job(operator.model, "report", "w1")
    if replacement == "is not created":
        without_new_pods(operator.model, job)
    else:
        harm.start_slowly(operator.model, {"report": 9999})
    assert "--ignore-workload shop/report" in (await stop(operator, await operator.plan(options=options()))).fix
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
@pytest.mark.parametrize("change", ["suspended", "failed", "queued", "half done", "forbidden"])
async def test_a_job_that_waits_or_has_ended_does_not_stop_the_run(change):
    operator = small()
    model = operator.model
    job = add_job(model, "report", "w1")
    without_new_pods(model, job)

    def new_pod(node):
        return add_pod(model, "report", node, owner=("batch/v1", "Job"), restartPolicy="Never")

    changes = {
        "suspended": lambda: job["spec"].update(suspend=True),
        "failed": lambda: job["status"].update(conditions=[{"type": "Failed", "status": "True"}]),
        "queued": lambda: objects.set_unschedulable(new_pod("")),
        "half done": lambda: new_pod("cp1").update(status={"phase": "Running"}),
        "forbidden": lambda: model.denied.add("list jobs"),
    }
    when_step_ends(operator, "w1", "drain-node", changes[change])
    await finish(operator, await operator.plan(options=options()))


async def test_a_virtual_machine_that_does_not_start_again_stops_the_run():
    operator, vm = small(), {"owner": ("kubevirt.io/v1", "VirtualMachineInstance"), "restartPolicy": "Never"}
    model = operator.model
    add_pod(model, "vm", "w1", **vm)

    def restart():
        add_replica(model, "vm", "vm-new", "w2", **vm)
        crash(model, "vm", "w2")

    when_step_ends(operator, "w1", "drain-node", restart)
    assert "vm-new on w2" in (await stop(operator, await operator.plan(options=options()))).message
