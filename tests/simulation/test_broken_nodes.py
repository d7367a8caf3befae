"""What the API shows of a node whose pod network or kubelet is broken."""

import asyncio

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.controllers.restarts import BOOT, reboot, start_kubelet
from kubectl_upgrade.simulation.controllers.rollouts import roll_out_deployment
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.operator import Operator, when_step_begins

ERROR = "no IP addresses available in range set"


def pods(model, app):
    return [pod for pod in model.store.within(PODS) if pod["metadata"]["labels"].get("k8s-app") == app]


async def test_only_new_pods_with_their_own_network_wait_for_the_cni():
    model = sample(1, 1)
    model.nodes["w1"].pod_network_faults["pod"] = ERROR
    for pod in (pods(model, "web")[0], *pods(model, "kube-proxy")):
        model.workloads.end(pod)
    await asyncio.sleep(60)
    (waiting,) = (pod for pod in model.store.within(PODS) if not objects.is_ready(pod))
    assert waiting in pods(model, "web")
    assert waiting["status"]["containerStatuses"][0]["state"]["waiting"]["reason"] == "ContainerCreating"
    about = f"involvedObject.uid={waiting['metadata']['uid']},type=Warning"
    (event,) = await simulated_world(model).cluster.list("/api/v1/namespaces/shop/events", fields=about)
    assert event["reason"] == "FailedCreatePodSandBox"
    assert ERROR in event["message"]
    model.nodes["w1"].pod_network_faults.clear()
    await asyncio.sleep(15)
    assert objects.is_ready(waiting)


async def test_a_rollout_of_coredns_keeps_an_old_pod_until_a_new_one_is_ready():
    model = sample(1, 2)

    def serving():
        return [pod["spec"]["containers"][0]["image"] for pod in pods(model, "kube-dns") if objects.is_ready(pod)]

    old = serving()[0]
    for node in model.nodes.values():
        node.pod_network_faults["pod"] = ERROR
    roll_out_deployment(model, "coredns", "coredns:new")
    await asyncio.sleep(300)
    assert serving() == [old]
    for node in model.nodes.values():
        node.pod_network_faults.clear()
    await asyncio.sleep(30)
    assert serving() == ["coredns:new"] * 2


async def test_a_node_shows_its_new_boot_id_when_its_kubelet_has_reported_it():
    model = sample(1, 1)
    node, before = model.nodes["w1"], model.nodes["w1"].boot_id

    async def shown():
        return (await simulated_world(model).cluster.get("/api/v1/nodes/w1"))["status"]["nodeInfo"]["bootID"]

    node.cgroup, node.packages["kubelet"] = "v1", Version.parse("v1.35.4")
    reboot(model, node)
    await asyncio.sleep(BOOT + 60)
    assert await shown() == before != node.boot_id
    node.packages["kubelet"] = node.kubelet.version
    start_kubelet(model, node)
    await asyncio.sleep(5)
    assert await shown() == node.boot_id


@pytest.mark.slow
async def test_the_test_pod_does_not_start_without_a_kubelet():
    operator = Operator(sample(1, 2))
    kubelet = operator.model.nodes["w1"].kubelet
    when_step_begins(operator, "w1", "try-pod", lambda: setattr(kubelet, "active", False))
    with pytest.raises(StepError, match="try-pod on w1"):
        await operator.apply(await operator.plan())
