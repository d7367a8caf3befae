"""After a killed replacement, healthy components stay, and `abort` restarts nothing that it has not announced."""

import asyncio

import pytest

from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers


async def killed(phase):
    """An upgrade of a single node whose action was killed after this phase of the replacement."""
    operator = Operator(sample(1, 0, version="v1.36.3"))
    plan = await operator.plan("v1.37.3")
    fault = Fault(kind="kubeadm-killed", action="replace-control-plane", phase=phase, moment="after")
    operator.model.faults.add(fault)
    with pytest.raises(StepError):
        await operator.apply(plan)
    return operator, plan


def running(node):
    return str(node.kubelet.version), node.static_pods["kube-apiserver"].image.rpartition(":")[2]


async def test_the_node_keeps_new_components_that_are_ready_without_a_client():
    operator, plan = await killed("restart")
    node = operator.model.nodes["cp1"]
    await asyncio.sleep(30)
    assert (node.unfinished, running(node)) == (None, ("v1.37.3", "v1.37.3"))
    await operator.apply(plan)
    assert_upgraded(operator.model, "v1.37.3")


async def test_abort_reports_the_old_versions_that_the_node_has_restored_by_itself():
    operator, _ = await killed("exchange")
    notes = await operator.abort()
    assert running(operator.model.nodes["cp1"]) == ("v1.36.3", "v1.36.3")
    golden.check_lines(notes, "v1.36.3")
    assert not [note for note in notes if "restarting" in note]


async def test_abort_keeps_components_that_become_ready():
    operator, _ = await killed("restart")
    node = operator.model.nodes["cp1"]
    scheduler = node.static_pods["kube-scheduler"]
    scheduler.running = False
    await asyncio.sleep(1)
    asyncio.get_running_loop().call_later(20, setattr, scheduler, "running", True)  # noqa: FBT003
    notes = await operator.abort()
    assert running(node) == ("v1.37.3", "v1.37.3")
    golden.check([note for note in notes if "backup" not in note], "cp1", "v1.37.3", "etcd")


async def test_abort_announces_a_revert_and_waits_for_it():
    operator, _ = await killed("restart")
    node = operator.model.nodes["cp1"]
    node.static_pods["kube-scheduler"].running = False
    when_announced = []

    def watch(event):
        if isinstance(event, Note) and "restarting" in event.line:
            when_announced.append((running(node), node.running("kube-apiserver")))

    operator.on_event = watch
    notes = await operator.abort()
    assert when_announced == [(("v1.37.3", "v1.37.3"), True)]
    assert running(node) == ("v1.36.3", "v1.36.3")
    assert all(map(node.running, node.static_pods))
    assert (node.unfinished, await leftovers(operator.model)) == (None, [])
    golden.check([note for note in notes if "backup" not in note], "kube-scheduler", "v1.36.3", "etcd")
