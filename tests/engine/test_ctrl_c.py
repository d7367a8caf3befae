"""The first Ctrl-C finishes a node whose restart has begun, up to its uncordon, and starts nothing else."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.model.errors import StoppedError
from tests.support import add_ons
from tests.support.add_ons import DEFAULTS, REBOOTS, is_cordoned
from tests.support.drains import small, upgraded_workers
from tests.support.health_gate import finish
from tests.support.operator import when_step_begins


async def interrupted(operator, plan, node, step):
    """Press Ctrl-C in this step. Returns what the command says to that, and the node's steps that begin afterwards."""
    said, pressed_at = [], []

    def press():
        said.append(operator.stop.interrupt())
        pressed_at.append(len(operator.events))

    when_step_begins(operator, node, step, press)
    with pytest.raises(StoppedError, match="stopped on request"):
        await operator.apply(plan)
    later = [event.id for event in operator.events[pressed_at[0] :] if isinstance(event, StepBegins)]
    return said[0], [step_id.step for step_id in later if step_id.target == node]


@pytest.mark.parametrize(
    ("node", "step", "upgraded"),
    [("cp1", "replace-control-plane", set()), ("w1", "replace-kubelet", {"w1"}), ("w1", "wait-node", {"w1"})],
)
async def test_a_restarted_node_is_uncordoned(node, step, upgraded):
    operator = small(workers=2)
    plan = await operator.plan()
    said, later = await interrupted(operator, plan, node, step)
    assert node in said
    assert later[-1] == "uncordon-node"
    assert not any(is_cordoned(operator.model, name) for name in operator.model.nodes)
    assert upgraded_workers(operator) == upgraded
    await finish(operator, plan)


async def test_a_rebooted_node_still_has_to_recover_before_its_uncordon():
    operator = small(workers=2)
    add_ons.gpu_driver(operator.model, "w1", 100)
    _, later = await interrupted(operator, await operator.plan("", REBOOTS), "w1", "reboot-node")
    began = {event.id.step for event in operator.events if isinstance(event, StepBegins) and event.id.target == "w2"}
    assert (later[0], later[-1], "drain-node" in began) == ("wait-machine", "uncordon-node", False)
    waits = (event for event in operator.events if isinstance(event, StepEnds) and event.id.step == "wait-machine")
    assert [event.seconds > 60 for event in waits if event.id.target == "w1"] == [True]


@pytest.mark.parametrize(("node", "step"), [("w1", "drain-node"), ("cp1", "kubeadm-apply")])
async def test_before_the_restart_and_after_the_uncordon_only_the_running_step_finishes(node, step):
    operator = small(workers=1)
    said, later = await interrupted(operator, await operator.plan(), node, step)
    assert (node in said, later) == (False, [])


async def test_no_drain_starts_after_a_restart_by_kubeadm():
    operator = small(workers=1)
    plan = await operator.plan(options=replace(DEFAULTS, one_restart=False))
    _, later = await interrupted(operator, plan, "cp1", "kubeadm-apply")
    assert "drain-node" not in later


async def test_an_undrained_worker_is_finished():
    operator = small(workers=2)
    _, later = await interrupted(operator, await operator.plan("v1.34.5"), "w1", "replace-kubelet")
    assert later[-1] == "unmark-node"
