"""Images that the kubelet has deleted since the stage `prepare` are pulled again before the node's drain."""

import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from tests.support.operator import Operator

PROXY, DNS = "registry.k8s.io/kube-proxy:v1.35.4", "registry.k8s.io/coredns/coredns:v1.13.1"


async def prepared_without(operator: Operator, node: str, image: str):
    plan = await operator.plan()
    operator.limits = Limits(pause_after="backup")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.limits = Limits()
    operator.model.nodes[node].collected_images.add(image)
    return plan


def pulls(operator: Operator, node: str) -> int:
    return sum((record.node, record.action) == (node, "pull-images") for record in operator.model.trace)


@pytest.mark.repeated
@pytest.mark.parametrize(("node", "image"), [("w1", PROXY), ("cp2", DNS)])
async def test_a_node_is_not_drained_until_it_has_its_images(operator: Operator, node: str, image: str) -> None:
    plan = await prepared_without(operator, node, image)
    operator.model.registry_up = False
    with pytest.raises(StepError, match=f"pull-images on {node}"):
        await operator.apply(plan)
    assert not operator.model.node_object(operator.model.nodes[node])["spec"].get("unschedulable")
    operator.model.registry_up = True
    await operator.apply(plan)
    assert (pulls(operator, node), pulls(operator, "cp1"), operator.model.nodes[node].collected_images) == (3, 1, set())


@pytest.mark.slow
async def test_a_worker_is_upgraded_without_the_image_of_coredns(operator: Operator) -> None:
    plan = await prepared_without(operator, "w1", DNS)
    operator.model.registry_up = False
    await operator.apply(plan)
    assert pulls(operator, "w1") == 2


@pytest.mark.slow
async def test_a_resumed_run_does_not_start_the_pull_twice(operator: Operator) -> None:
    plan = await prepared_without(operator, "w1", PROXY)
    operator.model.faults.add(Fault(kind="client-kill", node="w1", action="pull-images", moment=""))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await operator.apply(plan)
    assert (pulls(operator, "w1"), operator.model.nodes["w1"].collected_images) == (2, set())
