"""How long the API and nodes are unavailable while kubeadm replaces a control plane."""

import json

import pytest

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.node_operator import NodeOperator, Operate

KUBEADM = ("apt-install-kubeadm", "1.35.4", "v1.35")
APPLY = ("kubeadm-apply", "v1.35.4", "none", "none")


async def _watched_upgrade(operator: NodeOperator) -> list[tuple[bool, str]]:
    """For every second of kubeadm on cp1: whether the API answered, and what cp1's own API server reported."""
    await operator.hold("cp1")
    await operator.act("cp1", *KUBEADM)
    unit = await operator.start("cp1", *APPLY)
    seen = []
    clock = operator.world.clock
    while (await operator.world.nodes.wait(operator.machine("cp1"), unit, 0)).state == "running":
        began = clock.monotonic()
        try:
            await operator.get("/api/v1/nodes/cp1")
            answered = True
        except ApiError:
            answered = False
        seen.append((answered, (await operator.fact("cp1", "apiserver"))[0].split()[1]))
        await clock.sleep(max(0, began + 1 - clock.monotonic()))
    assert (await operator.world.nodes.wait(operator.machine("cp1"), unit, 0)).exit_code == 0
    return seen


async def test_the_api_stays_available_with_three_control_planes(operate: Operate) -> None:
    seen = await _watched_upgrade(operate())
    assert all(answered for answered, _ in seen)
    assert {code for _, code in seen} == {"200", "500", "0"}


async def test_the_api_is_away_for_minutes_with_one_control_plane(operate: Operate) -> None:
    seen = await _watched_upgrade(operate(sample(1, 1)))
    away = sum(not answered for answered, _ in seen)
    assert 90 < away < 190
    assert seen[0][0]
    assert seen[-1][0]


async def test_two_of_three_etcd_members_keep_quorum(operate: Operate) -> None:
    operator = operate()
    nodes = operator.model.nodes
    reboot(operator.model, nodes["cp1"])
    await operator.get("/version")
    status = json.loads((await operator.fact("cp2", "etcd"))[0].removeprefix("status "))[0]["Status"]
    assert f"{status['leader']:x}" in {nodes["cp2"].etcd_member, nodes["cp3"].etcd_member}
    reboot(operator.model, nodes["cp2"])
    with pytest.raises(ApiError):
        await operator.get("/version")
    etcd = (await operator.world.nodes.probe(operator.machine("cp3"), ["etcd"]))["etcd"]
    assert (etcd.exit_code, etcd.text) == (1, "etcdctl member list: context deadline exceeded\n")
    assert (await operator.fact("cp3", "apiserver"))[0].startswith("readyz 500")
    await operator.world.clock.sleep(60)
    assert (await operator.get("/api/v1/nodes/cp1"))["status"]["conditions"][-1]["status"] == "True"


async def test_every_etcd_member_follows_the_raft_index(operate: Operate) -> None:
    operator = operate()
    found = []
    for name in ("cp1", "cp2", "cp1"):
        status = json.loads((await operator.fact(name, "etcd"))[0].removeprefix("status "))[0]["Status"]
        assert status["raftIndex"] == status["raftAppliedIndex"]
        found.append(status["raftIndex"])
        await operator.world.clock.sleep(1)
    first, second, third = found
    assert first < second < third


async def test_a_kubelet_without_its_api_server_becomes_not_ready(operate: Operate) -> None:
    operator = operate()
    await operator.hold("cp1")
    await operator.act("cp1", *KUBEADM)
    unit = await operator.start("cp1", *APPLY)
    seen = []
    while (await operator.world.nodes.wait(operator.machine("cp1"), unit, 5)).state == "running":
        seen.append((await operator.get("/api/v1/nodes/cp1"))["status"]["conditions"][-1]["status"])
    seen = [*seen, (await operator.get("/api/v1/nodes/cp1"))["status"]["conditions"][-1]["status"]]
    assert "Unknown" in seen[8:]
    assert "Unknown" not in seen[:8]
    assert seen[-1] == "True"


async def test_kubeadm_is_not_run_with_an_unhealthy_etcd(operate: Operate) -> None:
    operator = operate()
    await operator.hold("cp1")
    await operator.act("cp1", *KUBEADM)
    operator.model.nodes["cp3"].static_pods["etcd"].running = False
    operator.model.settle(operator.model.nodes["cp3"])
    status = await operator.act("cp1", *APPLY)
    assert status.exit_code == 1
    golden.check(status.output)
    assert (await operator.manifests("cp1")).images["etcd"].endswith("etcd:3.6.5-0")


async def test_mirror_pods_show_the_replacement(operate: Operate) -> None:
    operator = operate()
    path = "/api/v1/namespaces/kube-system/pods/kube-scheduler-cp1"
    await operator.hold("cp1")
    await operator.act("cp1", *KUBEADM)
    unit = await operator.start("cp1", *APPLY)
    seen = []
    while (await operator.world.nodes.wait(operator.machine("cp1"), unit, 2)).state == "running":
        pod = await operator.get(path)
        container = pod["status"]["containerStatuses"][0]
        seen.append((container["image"].rpartition(":")[2], container["ready"]))
    assert list(dict.fromkeys(seen)) == [("v1.34.4", True), ("v1.34.4", False), ("v1.35.4", True)]
