"""Control plane nodes that run applications get the test pod, as workers do."""

import pytest

from kubectl_upgrade.model.errors import PreflightError, StepError
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.try_pod import TryPod
from tests.support.drains import notes
from tests.support.harm import deploy
from tests.support.operator import Operator, leftovers, when_step_ends
from tests.support.renewal import RECONFIGURE, with_new_settings
from tests.support.workloads import add_stateful_set, remove_taints

FROM, PATCH, NEXT = "v1.35.3", "v1.35.4", "v1.36.3"
UPDATES = Options(same_version=True, maintenance=Maintenance(updates="security"))


def without_workers(control_planes):
    model = sample(control_planes, 0, FROM)
    for name in model.nodes:
        remove_taints(model, name)
    deploy(model, "web", *model.nodes)
    return model


def nodes_with_test_pod(plan):
    return [target.name for _, stage, targets in stages_of(plan) if stage.steps_of(TryPod) for target in targets]


async def test_the_run_stops_at_the_first_node_whose_pods_reach_no_service():
    operator = Operator(model := without_workers(3))
    plan, faults = await operator.plan("", UPDATES), model.nodes["cp1"].pod_network_faults
    when_step_ends(operator, "cp1", "reboot-node", lambda: faults.update(service="connection timed out"))
    with pytest.raises(StepError, match="try-pod on cp1"):
        await operator.apply(plan)
    assert [node.boots for node in model.nodes.values()] == [2, 1, 1]
    assert model.node_object(model.nodes["cp1"])["spec"]["unschedulable"]

    faults.clear()
    await operator.apply(plan)
    assert await leftovers(model) == []


@pytest.mark.parametrize(
    ("to", "options"),
    [
        pytest.param(PATCH, Options(), id="patch"),
        pytest.param(NEXT, Options(), id="minor"),
        pytest.param(NEXT, Options(one_restart=False), id="by kubeadm"),
        pytest.param("", RECONFIGURE, id="reconfiguration"),
        pytest.param("", Options(same_version=True, renew_certificates=True), id="renewal"),
    ],
)
async def test_every_kind_of_plan_tests_each_node_once(to, options):
    model = without_workers(3)
    if options.reconfigure:
        with_new_settings(model)
    plan = await Operator(model).plan(to, options)
    assert check(plan) == []
    assert nodes_with_test_pod(plan) == nodes_with_test_pod(default_plan(plan).plan) == ["cp1", "cp2", "cp3"]


async def test_a_tainted_node_is_tested_only_if_an_application_runs_there():
    model = sample(1, 1, FROM)
    assert nodes_with_test_pod(await Operator(model).plan(PATCH)) == ["w1"]
    add_stateful_set(model, "registry", "cp1")
    assert nodes_with_test_pod(await Operator(model).plan(PATCH)) == ["cp1", "w1"]


async def test_the_applications_of_an_only_node_do_not_wait_for_its_test():
    plan = await Operator(without_workers(1)).plan(NEXT)
    (steps,) = ([one.name for one in stage.steps] for _, stage, _ in stages_of(plan) if stage.steps_of(TryPod))
    assert steps.index("uncordon-node") < steps.index("try-pod")


@pytest.mark.slow
async def test_a_baseline_that_has_failed_is_repeated_after_the_repair():
    operator = Operator(model := without_workers(1))
    plan, faults = await operator.plan(NEXT), model.nodes["cp1"].pod_network_faults
    faults["pod"] = "no IP addresses available"
    with pytest.raises(PreflightError, match="can start a pod"):
        await operator.apply(plan)
    faults.clear()
    await operator.apply(plan)
    assert "try-pod skipped" not in notes(operator)
