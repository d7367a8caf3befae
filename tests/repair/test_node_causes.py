"""Which faults of nodes block a repair, and which are only consequences of another."""

import pytest

from tests.repair.matrix import SCENARIOS
from tests.repair.model import Cluster
from tests.repair.world import Site

CNI = "down cni unhealthy cni plugin not initialized"
ENDPOINT = "down endpoint unhealthy https://lb:6443: curl: (7) Failed to connect"
SECONDARY = [
    ("w1", {"health": ("down kubelet crashed",)}, "kubelet-stopped"),
    ("w1", {"health": ("down runtime stopped",)}, "container-runtime"),
    ("w1", {"health": (CNI,)}, "pod-network"),
    ("w1", {"up": False}, "node-not-ready"),
    ("w1", {"health": ("now unreadable",)}, "node-not-ready"),
    ("w1", {"stopped": True, "edits": {"now 17": "now 18"}}, "kubelet-stopped"),
    ("cp1", {"health": (CNI,)}, "pod-network"),
    ("cp1", {"health": ("down kube-scheduler exited",)}, "static-pods"),
]


def blockers(plan):
    return [(entry.node, entry.check) for entry in plan.blockers]


@pytest.mark.parametrize(("node", "fault", "check"), SECONDARY)
async def test_a_fault_blocks_if_nothing_else_is_wrong(node, fault, check):
    assert blockers(await Site(Cluster().change(node, **fault)).plan()) == [(node, check)]


@pytest.mark.repeated
@pytest.mark.parametrize("scenario", ["certificates", "member", "quorum"])
async def test_the_same_faults_never_block_a_repair(scenario):
    for node, fault, _ in SECONDARY:
        assert (await Site(SCENARIOS[scenario][0]().change(node, **fault)).plan()).stages, fault


async def test_the_cni_does_not_stop_a_plan_that_only_renews_workers():
    site = Site(Cluster().change("cp1", health=(CNI,)).change("w1", expired=True))
    await site.apply(await site.plan())
    assert not site.cluster.nodes["w1"].expired


async def test_only_a_workers_own_fault_is_reported_while_the_api_is_down():
    cluster = Cluster(1, 2).change("cp1", stopped=True, health=("down kubelet crashed",))
    plan = await Site(cluster.change("w1", health=(ENDPOINT,)).change("w2", stopped=True)).plan()
    assert [entry.node for entry in plan.diagnosis] == ["cp1", "w2"]


@pytest.mark.parametrize("fault", [{"ssh": False}, {"health": (ENDPOINT,)}])
async def test_a_ready_worker_that_cannot_be_tested_does_not_block(fault):
    assert blockers(await Site(Cluster().change("w1", **fault)).plan()) == []


async def test_an_unparsable_manifest_is_reported_although_the_member_cannot_be_read():
    cluster = Cluster(1).change("cp1", health=("down etcd unparsable near line 9",), edits={"client-url": "-"})
    assert blockers(await Site(cluster).plan()) == [("cp1", "static-pods")]


async def test_nodes_that_were_not_listed_do_not_count_as_ready():
    cluster = Cluster(1).change("cp1", edits={"\nnode ": "\n- "})
    assert blockers(await Site(cluster).plan()) == [(None, "node-not-ready")]
