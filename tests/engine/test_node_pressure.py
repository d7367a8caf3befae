"""A kubelet does not restart under pods that it would refuse because of its node's pressure."""

import pytest

from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support import golden
from tests.support.drains import notes
from tests.support.health_gate import pods_of
from tests.support.operator import Operator, assert_upgraded, leftovers, when_noted
from tests.support.workloads import add_pod, findings_in

FROM, PATCH = "v1.35.3", "v1.35.4"
WAITING = "before the kubelet restarts"


def set_pressure(model, node, *conditions):
    status = {"conditions": [{"type": condition, "status": "True"} for condition in conditions]}
    model.node_object(model.nodes[node])["status"] = status


def versions(model):
    return {name: str(node.kubelet.version) for name, node in model.nodes.items()}


async def test_a_worker_is_skipped_until_its_pressure_has_ended():
    operator = Operator(model := sample(1, 2, FROM))
    pod = add_pod(model, "archive", "w1")
    set_pressure(model, "w1", "DiskPressure")
    plan = await operator.plan(PATCH)
    (finding,) = findings_in(plan, "pod-readmission")
    assert finding.startswith("warn")
    assert not plan.steps_of(DrainNode)
    with pytest.raises(StepError) as raised:
        await operator.apply(plan)
    assert all(word in raised.value.message for word in ("skipped", "w1 has DiskPressure", "shop/archive"))
    assert versions(model) == {"cp1": PATCH, "w1": FROM, "w2": PATCH}

    set_pressure(model, "w1")
    await operator.apply(plan)
    assert_upgraded(model, PATCH)
    assert pod["status"]["phase"] == "Running"
    assert await leftovers(model) == []


async def test_a_control_plane_node_stops_the_run_until_its_pods_are_moved():
    operator = Operator(model := sample(1, 0, FROM))
    pod = add_pod(model, "archive", "cp1")
    set_pressure(model, "cp1", "PIDPressure")
    plan = await operator.plan(PATCH)
    with golden.raises(StepError, "cp1 has PIDPressure", "shop/archive"):
        await operator.apply(plan)
    assert (versions(model), pod["status"]["phase"]) == ({"cp1": FROM}, "Running")

    model.workloads.end(pod)
    await operator.apply(plan)
    assert_upgraded(model, PATCH)


@pytest.mark.slow
async def test_pressure_that_begins_after_the_plan_and_ends_in_time_only_delays_the_node():
    operator = Operator(model := sample(1, 1, FROM))
    plan, (pod, *_) = await operator.plan(PATCH), pods_of(model, "web", "w1")
    set_pressure(model, "w1", "MemoryPressure")
    when_noted(operator, WAITING, lambda: model.later(400, lambda: set_pressure(model, "w1")))
    await operator.apply(plan)
    assert WAITING in notes(operator)
    assert pod["status"]["phase"] == "Running"


@pytest.mark.slow
async def test_a_stop_request_ends_the_wait():
    operator = Operator(model := sample(1, 1, FROM))
    set_pressure(model, "w1", "DiskPressure")
    announced = []
    when_noted(operator, WAITING, lambda: announced.append(operator.stop.interrupt()))
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan(PATCH))
    assert versions(model)["w1"] == FROM
    assert "has begun" not in announced[0]


@pytest.mark.parametrize(
    ("conditions", "spec", "quality", "is_refused"),
    [
        (["MemoryPressure"], {}, "BestEffort", True),
        (["MemoryPressure"], {}, "Burstable", False),
        (["MemoryPressure"], {"tolerations": [{"operator": "Exists"}]}, "BestEffort", False),
        (["MemoryPressure", "DiskPressure"], {}, "Guaranteed", True),
        (["DiskPressure"], {"tolerations": [{"operator": "Exists"}]}, "Burstable", True),
        (["DiskPressure"], {"priorityClassName": "system-cluster-critical"}, "Burstable", False),
    ],
)
async def test_which_pods_a_kubelet_refuses(conditions, spec, quality, is_refused):
    model = sample(1, 0, FROM)
    pod = add_pod(model, "archive", "cp1", **spec)
    pod["status"] = pod["status"] | {"qosClass": quality}
    set_pressure(model, "cp1", *conditions)
    assert bool(findings_in(await Operator(model).plan(PATCH), "pod-readmission")) == is_refused


@pytest.mark.slow
async def test_a_drained_node_does_not_wait():
    operator = Operator(model := sample(1, 2, "v1.34.4"))
    set_pressure(model, "w1", "MemoryPressure")
    await operator.apply(await operator.plan(PATCH))
    assert WAITING not in notes(operator)


@pytest.mark.slow
async def test_a_rollback_does_not_wait():
    operator = Operator(model := sample(1, 2, FROM))
    await operator.apply(await operator.plan(PATCH))
    set_pressure(model, "w1", "MemoryPressure")
    plan = (await plan_rollback(operator.world(), Options())).plan
    assert findings_in(plan, "pod-readmission")
    await operator.apply(plan)
    assert WAITING not in notes(operator)
    assert_upgraded(model, FROM)
