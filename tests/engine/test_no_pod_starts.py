"""A run does not start to drain nodes if the evicted pods could not start anywhere."""

import re
import shlex
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.flags.planning import waivers_of
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.names import TEST_POD_LABEL
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.admission import Webhook, register_webhook
from tests.support.network import set_taints
from tests.support.operator import (
    Operator,
    assert_upgraded,
    changed_nodes,
    leftovers,
    when_stage_begins,
    when_step_ends,
)

CALICO = 'plugin type="calico" failed (add): connection is unauthorized'
OPTIONS = Options(availability_probe=False)
REBOOT = replace(OPTIONS, same_version=True, maintenance=Maintenance(reboot="always"))


def broken(control_planes=1, workers=2, *only):
    operator = Operator(sample(control_planes, workers, pods_per_worker=1))
    for name in only or operator.model.nodes:
        operator.model.nodes[name].pod_network_faults["pod"] = CALICO
    return operator


def repair(operator):
    for node in operator.model.nodes.values():
        node.pod_network_faults.clear()


def fill(operator, node):
    operator.model.nodes[node].max_pods = len(operator.model.store.pods_on(node))


def warnings(operator):
    return [event.line for event in operator.events if isinstance(event, Note) and event.line.startswith("warning")]


def skipped_tests(history):
    return [step for step, reasons in history.not_tried.items() if reasons and step.endswith("/try-pod")]


def pods_of_tests(operator):
    return [pod for pod in operator.model.store.within(PODS) if TEST_POD_LABEL in pod["metadata"]["labels"]]


async def assert_stops(operator, plan):
    with pytest.raises(PreflightError, match="FailedCreatePodSandBox") as stopped:
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    assert not [change for change in operator.model.landed if "evict" in change.what]
    assert pods_of_tests(operator) == []
    return stopped.value


async def assert_continues(operator, plan):
    """The run passes the test, and is paused before its first change."""
    operator.limits = replace(operator.limits, pause_after="backup")
    with pytest.raises(StoppedError, match="backup"):
        await operator.apply(plan)


async def test_the_run_stops_with_the_warning_of_the_pod():
    operator = broken(1, 5)
    error = await assert_stops(operator, await operator.plan())
    golden.check([error.message, error.fix], CALICO, "w5")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("control_planes", "workers", "to", "options"),
    [(1, 2, "v1.35.4", OPTIONS), (1, 2, "", REBOOT), (1, 0, "v1.35.4", OPTIONS), (3, 0, "", REBOOT)],
)
async def test_apply_stops_until_the_cni_is_repaired(control_planes, workers, to, options):
    operator = broken(control_planes, workers)
    plan = await operator.plan(to, options)
    await assert_stops(operator, plan)
    await assert_stops(operator, plan)
    repair(operator)
    await operator.apply(plan)
    tests = [one.node for one in operator.model.trace if one.action == "try-pod" and "Tried: " in one.output]
    assert tests == ["w1", "w2"][:workers]
    assert await leftovers(operator.model) == []


async def test_a_client_without_the_journal_stops_too_and_then_repeats_the_baseline():
    operator = broken()
    plan = await operator.plan()
    await assert_stops(operator, plan)
    successor = operator.successor()
    with pytest.raises(PreflightError, match="calico"):
        await successor.apply(plan, await operator.run_id())
    repair(operator)
    history = await successor.apply(plan)
    assert skipped_tests(history) == []
    assert_upgraded(operator.model)


async def test_without_access_to_events_the_error_of_the_kubelet_is_quoted():
    operator = broken()
    operator.model.denied.add("list events")
    with pytest.raises(PreflightError, match="calico") as stopped:
        await operator.apply(await operator.plan())
    assert "FailedCreatePodSandBox" not in stopped.value.message


async def test_a_killed_client_does_not_skip_the_stop():
    operator = broken()
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="take-pod-baseline", node="w2"))
    await assert_stops(operator, plan)


async def test_the_waiver_that_the_error_names_lets_a_reboot_repair_the_nodes():
    operator = broken()
    error = await assert_stops(operator, await operator.plan("", REBOOT))
    (waive,) = shlex.split(re.search("--waive (.*)", error.fix)[1].replace("YYYY-MM-DD", "2099-01-01"))
    await operator.abort()
    assert await leftovers(operator.model) == []
    plan = await operator.plan("", replace(REBOOT, waivers=waivers_of([waive], "", force=False)))
    when_step_ends(operator, "cp1", "reboot-node", lambda: repair(operator))
    await operator.apply(load_checked(write(plan).encode(), "p.yaml"))
    golden.check(warnings(operator), CALICO, "waived")


async def test_a_plan_without_drains_only_warns():
    operator = broken()
    await assert_continues(operator, await operator.plan("v1.34.9"))
    golden.check(warnings(operator), CALICO)


async def test_one_worker_that_starts_pods_is_enough_unless_it_is_tainted():
    operator, tainted = broken(1, 3, "w1", "w2"), broken(1, 3, "w1", "w2")
    await assert_continues(operator, await operator.plan())
    assert [CALICO in line and "w3" not in line for line in warnings(operator)] == [True]
    set_taints(tainted, "w3", "nvidia.com/gpu")
    await assert_stops(tainted, await tainted.plan())


@pytest.mark.parametrize("works", [True, False])
async def test_a_control_plane_without_taints_counts(works):
    operator = broken(1, 1, "w1", *([] if works else ["cp1"]))
    set_taints(operator, "cp1")
    await (assert_continues if works else assert_stops)(operator, await operator.plan())
    assert pods_of_tests(operator) == []


@pytest.mark.repeated
@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("obstacle", ["rbac", "admission", "full"])
async def test_a_test_that_cannot_run_stops_nothing(obstacle, workers):
    operator = broken(1, workers)
    plan = await operator.plan()
    if obstacle == "rbac":
        operator.model.denied.add("create pods")
    elif obstacle == "admission":
        webhook = Webhook(name="policy.test", kinds=frozenset({"Pod"}), does="deny")
        when_stage_begins(operator, "prepare", lambda: register_webhook(operator.model, webhook))
    else:
        for name in operator.model.nodes:
            fill(operator, name)
    await assert_continues(operator, plan)


async def test_a_full_worker_does_not_excuse_the_broken_one():
    operator = broken(1, 2, "w2")
    fill(operator, "w1")
    await assert_stops(operator, await operator.plan())


async def test_a_worker_outside_the_plan_may_be_able_to_start_pods():
    operator = broken(1, 2, "w1")
    text = write(await operator.plan())
    without_w2 = "".join(line for line in text.splitlines(keepends=True) if "name: w2," not in line)
    assert without_w2 != text
    await assert_continues(operator, load_checked(without_w2.encode(), "p.yaml"))


async def test_a_pod_that_fails_by_chance_is_followed_by_a_second_one():
    operator = broken(1, 1)
    when_step_ends(operator, "w1", "take-pod-baseline", lambda: repair(operator))
    history = await operator.apply(await operator.plan())
    assert skipped_tests(history) == []


@pytest.mark.parametrize(
    "status",
    [
        {"containerStatuses": [{"state": {"running": {}}}]},
        {"containerStatuses": [{"state": {"waiting": {"reason": "ErrImageNeverPull"}}}]},
        {"phase": "Failed", "reason": "OutOfpods"},
    ],
    ids=["in-a-virtual-machine", "image-rewritten", "rejected"],
)
async def test_a_failure_that_only_concerns_the_test_pod_stops_nothing(status):
    operator = broken(1, 1)

    def report():
        for pod in pods_of_tests(operator):
            pod["status"] = status
        operator.model.later(0.1, report)

    plan = await operator.plan()
    report()
    await assert_continues(operator, plan)


@pytest.mark.parametrize("others_work", [True, False])
async def test_only_does_not_hide_the_other_workers(others_work):
    operator = broken(1, 3, *(["w1"] if others_work else []))
    operator.limits = Limits(only=frozenset({"w1"}))
    await (assert_continues if others_work else assert_stops)(operator, await operator.plan())
    await operator.abort()
    assert await leftovers(operator.model) == []


async def test_a_run_that_has_changed_a_node_is_not_stopped_by_the_baseline():
    """Its baseline stays as it is, so that try-pod finds what has broken since."""
    operator = Operator(sample(1, 2))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="replace-kubelet", node="w1"))
    for node in operator.model.nodes.values():
        node.pod_network_faults["pod"] = CALICO
    with pytest.raises(StepError, match="try-pod on w1"):
        await operator.apply(plan)
