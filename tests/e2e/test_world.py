"""The connections to nodes and the API server on a real cluster, with systemd, sudo, reboots and network failures."""

import asyncio
import re
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.cluster.etcd import EtcdEndpoint
from kubectl_upgrade.model.errors import AccessError, ApiError, ConflictError, NotFoundError, StepError
from kubectl_upgrade.world import Fence, Machine
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.effects import recording
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.spec import API_PORT

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The clients for ssh and the API cope with systemd, sudo, reboots and network failures.",
    "nodes": ["3+3"],
    "versions": "v1.36",
    "has": ["containerd 2", "flannel"],
}

FENCE = Fence("0123456789abcdef" * 2, 1, "0123456789abcdef")
UNIT = "upgrade-cp-01234567-0123456789ab-1"
NEXT = "upgrade-cp-01234567-0123456789ab-2"
GO = f"/var/lib/upgrade-cp/keep-{FENCE.run}/go"
BUNDLE = Bundle(
    {
        "helper.sh": Bundle.ours().files["helper.sh"],
        "lib/unit-state.sh": Bundle.ours().files["lib/unit-state.sh"],
        "lib/time-limits.sh": Bundle.ours().files["lib/time-limits.sh"],
        "actions/slow.sh": b'echo begun; while [ ! -e "$UPGRADE_CP_KEEP/go" ]; do sleep 0.2; done; echo over\n',
        "actions/place.sh": b'cat /proc/self/cgroup; id -u; umask; pwd; echo "$HOME" "$PATH"; exit 3\n',
    }
)
CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture(autouse=True)
def _without_a_plan(lab: Lab) -> None:
    recording.without_list(lab)


@pytest.fixture
def worker(lab: Lab) -> Iterator[Machine]:
    """The last worker, without any of our files before and after the test."""
    node = lab.spec.worker_nodes[-1]
    lab.run(node.name, "rm -rf /var/lib/upgrade-cp")
    yield Machine(node.name, node.address)
    lab.run(
        node.name, f"mkdir -p {Path(GO).parent}; touch {GO}; systemctl stop 'upgrade-cp-*'; rm -rf /var/lib/upgrade-cp"
    )


@asynccontextmanager
async def connected(lab: Lab, bundle: Bundle = BUNDLE) -> AsyncIterator[SshNodes]:
    """Connected as the user `ops`, who becomes root with sudo."""
    nodes = SshNodes(Ssh(SshOptions(config=lab.ssh_config)), bundle)
    try:
        yield nodes
    finally:
        await nodes.close()


async def start_action(nodes: SshNodes, worker: Machine) -> None:
    await nodes.install(worker)
    await nodes.raise_fence(worker, FENCE)
    await nodes.start(worker, FENCE, UNIT, "slow", [])


async def test_every_node_reports_every_fact(lab: Lab) -> None:
    common = ["host", "packages", "kubeadm", "kubelet", "run", "kubelet-config-access"]
    of_control_planes = ["manifests", "etcd", "apiserver"]

    async with connected(lab) as nodes:
        for node in lab.nodes:
            names = common + (of_control_planes if node in lab.spec.control_plane_nodes else [])
            facts = await nodes.probe(Machine(node.name, node.address), names)
            assert {name: fact.exit_code for name, fact in facts.items()} == dict.fromkeys(names, 0), facts


async def test_an_action_runs_as_a_separate_systemd_unit(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await nodes.install(worker)
        await nodes.raise_fence(worker, FENCE)
        await nodes.start(worker, FENCE, UNIT, "place", [])
        status = await nodes.wait(worker, UNIT, 30)
        assert (status.state, status.exit_code) == ("exited", 3)
        assert f"{UNIT}.service" in status.output
        path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin"
        assert status.output.splitlines()[-4:] == ["0", "0022", "/", f"/root {path}"]
        await nodes.release(worker, FENCE)
    assert lab.run(worker.name, "ls -d /var/lib/upgrade-cp", check=False).code != 0
    assert lab.run(worker.name, "systemctl list-units --all --no-legend 'upgrade-cp-*'").out == ""


async def test_an_action_survives_a_killed_client(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await start_action(nodes, worker)
    program = f"""
import asyncio
from pathlib import Path
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
nodes = SshNodes(Ssh(SshOptions(config=Path("{lab.ssh_config}"))), Bundle({BUNDLE.files!r}))
machine = Machine("{worker.name}", "{worker.address}")
async def run():
    print((await nodes.wait(machine, "{UNIT}", 0)).state, flush=True)
    await nodes.wait(machine, "{UNIT}", 30)
asyncio.run(run())
"""
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout is not None
        assert client.stdout.readline() == "running\n"
        client.send_signal(signal.SIGKILL)
    async with connected(lab) as nodes:
        assert (await nodes.wait(worker, UNIT, 1)).state == "running"
        await nodes.start(worker, FENCE, UNIT, "slow", [])
        with pytest.raises(StepError, match=f"{UNIT} is still running"):
            await nodes.start(worker, FENCE, NEXT, "place", [])
        lab.run(worker.name, f"touch {GO}")
        status = await nodes.wait(worker, UNIT, 30)
    assert (status.state, status.exit_code) == ("exited", 0)
    assert status.output.startswith("begun\n")
    assert status.output.endswith("over\n")


async def test_an_action_interrupted_by_a_reboot_can_run_again(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await start_action(nodes, worker)
        assert (await nodes.wait(worker, UNIT, 1)).state == "running"
    await asyncio.to_thread(faults.reboot, lab, worker.name)
    async with connected(lab) as nodes:
        assert (await nodes.wait(worker, UNIT, 30)).state == "interrupted"
        found = await nodes.probe(worker, ["run"])
        fence, unit = found["run"].text.splitlines()
        assert fence == f"fence {FENCE.run} 1 {FENCE.owner}"
        assert re.fullmatch(rf"unit {UNIT} interrupted - [1-9][0-9]+ slow", unit)
        await nodes.start(worker, FENCE, NEXT, "slow", [])
        lab.run(worker.name, f"touch {GO}")
        assert (await nodes.wait(worker, NEXT, 30)).exit_code == 0
    lab.wait_ready()


async def test_a_stopped_unit_is_not_taken_for_a_reboot(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await start_action(nodes, worker)
        waiting = asyncio.create_task(nodes.wait(worker, UNIT, 30))
        await asyncio.to_thread(lab.run, worker.name, f"systemctl stop {UNIT}")
        async with asyncio.timeout(10):
            assert (await waiting).state == "stopped"


async def test_no_action_starts_on_a_full_disk(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await nodes.install(worker)
        await nodes.raise_fence(worker, FENCE)
        with faults.full_disk(lab, worker.name, "/var/lib/upgrade-cp"):
            with pytest.raises(AccessError, match=r"cannot write .*: nothing was started"):
                await nodes.start(worker, FENCE, UNIT, "place", [])
            assert (await nodes.wait(worker, UNIT, 0)).state == "absent"
            with pytest.raises(AccessError, match="cannot write"):
                await nodes.raise_fence(worker, Fence(FENCE.run, 2, FENCE.owner))
            async with connected(lab, Bundle.ours()) as others:
                with pytest.raises(AccessError, match=r"cannot (make|write)|disk full"):
                    await others.install(worker)
        await nodes.start(worker, FENCE, UNIT, "place", [])
        assert (await nodes.wait(worker, UNIT, 30)).exit_code == 3


async def test_no_output_is_lost_in_a_network_failure(lab: Lab, worker: Machine) -> None:
    async with connected(lab) as nodes:
        await start_action(nodes, worker)
        waiting = asyncio.create_task(nodes.wait(worker, UNIT, 2))
        with faults.network_cut(lab, worker.name):
            await asyncio.wait([waiting], timeout=4)
            assert not waiting.done()
        assert (await waiting).state == "running"


@asynccontextmanager
async def api(lab: Lab, **flags: Any) -> AsyncIterator[KubernetesCluster]:
    """A connection to cp1's API server, with the administrator's kubeconfig and these flags. It avoids the load
    balancer, which may close a connection during a write, because this layer never repeats writes.
    """
    flags.setdefault("server", f"https://{lab.spec.node('cp1').address}:{API_PORT}")
    cluster = KubernetesCluster(KubernetesOptions(kubeconfig=str(lab.kubeconfig), **flags))
    try:
        yield cluster
    finally:
        await cluster.close()


async def test_objects_and_lists_are_read_from_a_real_api_server(lab: Lab) -> None:
    async with api(lab) as cluster:
        assert (await cluster.get("/version"))["gitVersion"].startswith("v1.")
        nodes = await cluster.list("/api/v1/nodes")
        assert {node["metadata"]["name"] for node in nodes} == {node.name for node in lab.nodes}
        planes = await cluster.list("/api/v1/nodes", labels="node-role.kubernetes.io/control-plane")
        assert len(planes) == len(lab.spec.control_plane_nodes)
        with pytest.raises(NotFoundError, match='nodes "nobody" not found'):
            await cluster.get("/api/v1/nodes/nobody")


async def test_the_server_enforces_preconditions(lab: Lab) -> None:
    name = "world-test"
    path = f"{CONFIGMAPS}/{name}"
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "1", "b": "2"}}

    async with api(lab) as cluster:
        made = await cluster.create(CONFIGMAPS, body)
        uid, version = made["metadata"]["uid"], made["metadata"]["resourceVersion"]
        with pytest.raises(ConflictError, match="AlreadyExists"):
            await cluster.create(CONFIGMAPS, body)
        fresh = {"metadata": {"uid": uid, "resourceVersion": version}, "data": {"b": None}}
        assert (await cluster.patch(path, fresh))["data"] == {"a": "1"}
        with pytest.raises(ConflictError, match="the object has been modified"):
            await cluster.patch(path, fresh)
        other = "00000000-0000-4000-8000-000000000000"
        with pytest.raises(ConflictError, match=r"metadata\.uid"):
            await cluster.patch(path, {"metadata": {"uid": other}, "data": {"c": "3"}})
        with pytest.raises(ConflictError, match="UID"):
            await cluster.delete(path, uid=other)
        await cluster.delete(path, uid=uid)
        with pytest.raises(NotFoundError):
            await cluster.get(path)


async def test_hundreds_of_objects_are_created_listed_and_deleted(lab: Lab) -> None:
    names = [f"page-{number}" for number in range(510)]

    async with api(lab) as cluster:
        labels = {"page": "x"}
        bodies = [{"metadata": {"name": name, "labels": labels}} for name in names]
        made = await asyncio.gather(*(cluster.create(CONFIGMAPS, body) for body in bodies))
        found = await cluster.list(CONFIGMAPS, labels="page=x")
        assert {item["metadata"]["name"] for item in found} == set(names)
        assert len(found) == len(names)
        uids = {item["metadata"]["name"]: item["metadata"]["uid"] for item in made}
        await asyncio.gather(*(cluster.delete(f"{CONFIGMAPS}/{name}", uid=uid) for name, uid in uids.items()))


async def test_the_server_accepts_impersonation(lab: Lab) -> None:
    who = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    reviews = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
    async with api(lab, as_user="jane", as_groups=("dev", "ops")) as cluster:
        info = (await cluster.create(reviews, who))["status"]["userInfo"]
        assert (info["username"], set(info["groups"])) == ("jane", {"dev", "ops", "system:authenticated"})
        with pytest.raises(ApiError) as caught:
            await cluster.list("/api/v1/nodes")
    assert (caught.value.status, caught.value.reason) == (403, "Forbidden")


async def test_the_servers_certificate_is_verified(lab: Lab) -> None:
    server = f"https://{lab.spec.worker_nodes[-1].address}:10250"
    async with api(lab, server=server) as cluster:
        with pytest.raises(ApiError, match="its certificate is not accepted") as caught:
            await cluster.get("/version")
    assert caught.value.status == 0


async def test_the_health_of_an_external_etcd_is_read(lab: Lab) -> None:
    """Each API server is configured with the etcd member on its own node, which looks like an external one to it."""
    async with connected(lab) as nodes:
        for node in lab.spec.control_plane_nodes:
            found = await nodes.probe(Machine(node.name, node.address), ["external-etcd"])
            endpoints = FACTS["external-etcd"].parse(found["external-etcd"])
            assert isinstance(endpoints, tuple)
            (endpoint,) = endpoints
            assert isinstance(endpoint, EtcdEndpoint)
            assert endpoint.healthy, endpoint.said
            assert endpoint.version.startswith("3.")


async def test_evidence_is_collected_on_a_real_node(lab: Lab) -> None:
    async with connected(lab) as nodes:
        node = lab.spec.control_plane_nodes[0]
        found = await nodes.probe(Machine(node.name, node.address), ["evidence", "last-output"])
        evidence = FACTS["evidence"].parse(found["evidence"])
        assert isinstance(evidence, str)
        for component in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"):
            assert re.search(rf"## last lines of {component}: /var/log/pods/\S+\n.+", evidence)
        assert "ActiveState=active" in evidence
        assert "PRIVATE KEY" not in evidence
        assert len(evidence) < 200_000
