"""Machines, nodes and clusters that are not the plan's are refused by name."""

import re

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import NodeUnreachableError, PlanError, StepError
from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import locate
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator, when_stage_begins

OTHER_CLUSTER = "sha256:" + "e" * 64


@pytest.mark.slow
@pytest.mark.parametrize(
    ("joined", "reason"),
    [
        (("w3", ""), "its kubelet authenticates as system:node:w3"),
        (("w2", OTHER_CLUSTER), "it belongs to another cluster"),
    ],
)
async def test_a_machine_that_is_another_node_is_not_touched(
    operator: Operator, joined: tuple[str, str], reason: str
) -> None:
    model = operator.model
    name, authority = joined

    def answer_for_w2() -> None:
        model.nodes["w2"].joined = (name, authority or model.ca_hash)

    plan = await operator.plan()
    when_stage_begins(operator, "prepare", answer_for_w2)
    with pytest.raises(StepError, match=rf"cannot be identified as w2: .*{reason}"):
        await operator.apply(plan)
    assert model.nodes["w2"].fence is None
    assert not [record for record in model.trace if record.node == "w2" and record.action == "replace-kubelet"]
    model.nodes["w2"].joined = None
    await operator.apply(plan)


async def test_a_control_plane_that_becomes_another_machine_is_not_touched(operator: Operator) -> None:
    """Nothing is copied there, not even to clean it. The lock records that fences may be left."""
    model = operator.model
    events: list[str] = []

    world = simulated_world(model)
    ready = await preflight(world, await operator.plan())
    model.nodes["cp3"].joined = ("cp3", OTHER_CLUSTER)
    with golden.raises(StepError, "cp3"):
        await execute(world, ready, ApplyOptions(who="ops", watch=lambda event: events.append(str(event)), stop=Stop()))
    golden.check(events)
    assert not any(landed.what.endswith(" cp3") for landed in model.landed)


@pytest.mark.slow
async def test_a_machine_that_replaced_an_upgraded_worker_is_not_cleaned(operator: Operator) -> None:
    """Cleaning a node means copying a program to it."""
    model = operator.model
    model.faults.add(Fault(kind="action-fails", node="w2", action="replace-kubelet"))

    plan = await operator.plan()
    with pytest.raises(StepError, match="w2"):
        await operator.apply(plan)
    model.nodes["w1"].joined = ("w1", OTHER_CLUSTER)
    with golden.raises(StepError, "w1") as caught:
        await operator.apply(plan)
    assert "abort --without w1" in caught.value.fix
    assert "release w1" not in [landed.what for landed in model.landed]


async def test_a_node_that_cannot_prove_its_identity_is_refused_with_advice(operator: Operator) -> None:
    when_stage_begins(operator, "prepare", lambda: cut_ssh(operator.model, operator.model.nodes["w2"], 3600))

    with pytest.raises(NodeUnreachableError) as caught:
        await operator.apply(await operator.plan())
    golden.check(caught.value.fix)


async def test_another_cluster_of_the_same_name_is_refused(operator: Operator) -> None:
    """Nodes of the other cluster have the same names and addresses, as after a reinstallation or at another site."""
    other = Operator(sample(seed=operator.model.seed + 1))
    assert other.model.nodes.keys() == operator.model.nodes.keys()
    assert other.model.configuration.name == operator.model.configuration.name
    made = []

    made.append(await operator.plan())
    with pytest.raises(PlanError) as caught:
        await other.apply(made[0])
    golden.check(caught.value.message)
    assert "--context" in caught.value.fix
    assert other.model.landed == []


@pytest.mark.parametrize(("name", "message"), [("cp2", "controlPlanes[cp2].uid: was "), ("w2", "")])
async def test_a_replaced_control_plane_makes_the_plan_stale_and_a_worker_is_skipped(
    operator: Operator, name: str, message: str
) -> None:
    model = operator.model
    made = await operator.plan()
    at = locate(f"/api/v1/nodes/{name}")
    raw = model.store.get(at)
    raw["metadata"]["uid"] = "00000000-0000-4000-8000-00000000beef"
    model.store.delete(at, model.store.get(at)["metadata"]["uid"])
    model.store.add(at.collection, raw)
    if message:
        with pytest.raises(PlanError, match=re.escape(message)):
            await operator.apply(made)
        assert model.landed == []
    else:
        ready = await preflight(simulated_world(model), made)
        assert ready.examined is not None
        golden.check(ready.examined.notes, "w2")


@pytest.mark.slow
async def test_a_successor_goes_on_although_an_unfinished_worker_is_another_machine(operator: Operator) -> None:
    """The worker died during its upgrade, and somebody has used the machine for something else."""
    model = operator.model
    plan = await operator.plan_and_crash(Fault(kind="client-kill", node="cp2", action="kubeadm-node", moment=""))
    run = await operator.run_id()
    model.node_object(model.nodes["w1"])["metadata"]["labels"][RUN_LABEL] = run[:8]
    model.nodes["w1"].joined = ("w1", OTHER_CLUSTER)
    with golden.raises(StepError, "w1"):
        await operator.successor().apply(plan, take_over=run)
    assert model.nodes["cp3"].packages["kubelet"] == plan.cluster.to
