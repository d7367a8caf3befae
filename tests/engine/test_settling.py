"""wait-control-plane and wait-etcd observe a restarted control plane together."""

from __future__ import annotations

import pytest

from kubectl_upgrade.simulation.sample import sample
from tests.support.health_gate import stop
from tests.support.operator import Operator, when_step_begins

STAGE = "v1.35.4/first-control-plane/cp1"


async def test_wait_etcd_does_not_repeat_what_was_observed():
    operator = Operator(sample(3, 1))
    seconds = (await operator.apply(await operator.plan())).seconds
    assert seconds[f"{STAGE}/wait-etcd"] < 0.1
    assert seconds[f"{STAGE}/wait-control-plane"] >= 1


@pytest.mark.parametrize("component", ["etcd", "kube-apiserver"])
async def test_a_failure_on_another_node_is_left_to_wait_etcd(component):
    operator = Operator(sample(3, 1))
    pod = operator.model.nodes["cp3"].static_pods[component]
    when_step_begins(operator, "cp1", "wait-control-plane", lambda: setattr(pod, "running", False))
    error = await stop(operator, await operator.plan())
    assert "3 healthy etcd members" in error.message
    assert "cp3" in error.message
