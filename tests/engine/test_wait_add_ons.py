"""How long apply waits for kube-proxy and CoreDNS, and which API requests that takes."""

from dataclasses import dataclass, field, replace
from typing import Any

import pytest

from kubectl_upgrade.model.errors import NotFoundError, StepError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.client.api import SimulatedApi
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.resources.api_paths import NODES
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.targets import WholeCluster
from kubectl_upgrade.steps.waits import WaitAddOns
from kubectl_upgrade.world import Json
from tests.support import golden
from tests.support.operator import Operator
from tests.support.step_context import step_context

STEP = WaitAddOns(version=Version.parse("v1.35.4"), timeout_seconds=300)


@dataclass
class Rollout:
    """kube-proxy's rollout as the API shows it: one new pod every `seconds` until it stops."""

    seconds: float
    updated: int = 0
    stops_at: int = 5
    began: float = 0
    reads: list[float] = field(default_factory=list)
    """when the Nodes were listed"""

    def daemon_set(self, now: float) -> Json:
        updated = min(int((now - self.began) / self.seconds), self.stops_at)
        containers = [{"name": "kube-proxy", "image": "registry.k8s.io/kube-proxy:v1.35.4"}]
        return {
            "metadata": {"generation": 2},
            "spec": {"template": {"spec": {"containers": containers}}},
            "status": {
                "observedGeneration": 2,
                "desiredNumberScheduled": 5,
                "updatedNumberScheduled": updated,
                "numberAvailable": 5,
            },
        }


class Api(SimulatedApi):
    """The simulated API with this rollout of kube-proxy and without CoreDNS."""

    def __init__(self, client: Client, rollout: Rollout) -> None:
        super().__init__(client)
        self._model = client.cluster
        self._rollout = rollout

    async def get(self, path: str) -> Json:
        if path.endswith("kube-proxy"):
            return self._rollout.daemon_set(self._model.now)
        raise NotFoundError("none", status=404)

    async def list_mapped(self, path: str, *args: Any, **options: Any) -> tuple[Any, ...]:
        self._rollout.reads.append(self._model.now)
        return await super().list_mapped(path, *args, **options)


async def _wait(operator: Operator, rollout: Rollout) -> float:
    """The seconds that the step waits."""
    plan = await operator.plan()
    world = replace(simulated_world(operator.model), cluster=Api(Client(operator.model), rollout))
    began = rollout.began = world.clock.monotonic()
    await STEP.run(step_context(plan, WholeCluster(), world))
    return world.clock.monotonic() - began


async def test_a_rollout_that_makes_progress_is_waited_for_without_listing_nodes(operator: Operator) -> None:
    rollout = Rollout(seconds=12)
    assert 60 <= await _wait(operator, rollout) < 65
    assert not rollout.reads


async def test_a_rollout_that_only_lacks_an_unreachable_node_is_enough(operator: Operator) -> None:
    operator.model.nodes["w2"].heartbeat_lost = float("-inf")
    rollout = Rollout(seconds=12, stops_at=3)
    assert 36 + 15 <= await _wait(operator, rollout) < 36 + 15 + 5
    assert len(rollout.reads) == 3


@pytest.mark.slow
async def test_a_rollout_that_stops_although_every_node_is_ready_fails(operator: Operator) -> None:
    with golden.raises(StepError, "kube-proxy"):
        await _wait(operator, Rollout(seconds=12, stops_at=3))


async def test_a_rollout_that_only_lacks_a_virtual_node_is_enough(operator: Operator) -> None:
    """kube-proxy's DaemonSet has a pod on the virtual node too, which may never run."""
    operator.model.store.find(NODES, "w3")["metadata"]["labels"]["type"] = "virtual-kubelet"
    assert 36 + 15 <= await _wait(operator, Rollout(seconds=12, stops_at=3)) < 36 + 15 + 5


@pytest.mark.slow
async def test_add_ons_that_kubeadm_leaves_alone_are_not_waited_for(operator: Operator) -> None:
    """Somebody else manages them."""
    operator.model.configuration.dns_disabled = operator.model.configuration.proxy_disabled = True
    operator.model.publish_configuration()
    await operator.apply(await operator.plan())
    proxy = await SimulatedApi(Client(operator.model)).get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    assert proxy["spec"]["template"]["spec"]["containers"][0]["image"].endswith(":v1.34.4")
