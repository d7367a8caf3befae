"""Upgrades and rolls back a cluster with plans as earlier releases wrote them."""

import shlex
import subprocess
from datetime import datetime
from pathlib import Path

import pytest
import yaml

from kubectl_upgrade import node as node_files
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from tests.e2e.support.cluster_state import assert_restored, state
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.least_rights import RBAC
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, edit
from tests.e2e.support.rollbacks import lasting
from tests.lab.lab import Lab
from tests.support.etcd_stages import with_move_etcd
from tests.traces.trace import keep
from tests.traces.trace import load as load_traces

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Plans of earlier releases still upgrade and roll back a cluster.",
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
}

# the etcd of FROM, the one that members need first, and that of TO
OLD, FIRST, NEW = "3.6.8", "3.6.11", "3.7.0"
TAG = f"{FIRST}-0"
NODES = ("cp1", "cp2", "cp3")
CONFIGURATION = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
ETCD_PODS = "/api/v1/namespaces/kube-system/pods?labelSelector=component%3Detcd"
RUNNING = "/proc/$(pgrep -xo etcd)/root/usr/local/bin/etcd --version | sed -n 's/^etcd Version: //p'"
RELEASED_ROLLBACK = Path(__file__).parents[1] / "data/released/56b25c7/plans/way-back.yaml"


@pytest.fixture(scope="module")
def cluster():
    with new_cluster("plans of earlier releases", 3, 1, source=OWN_SOURCES) as lab:
        yield lab


def _running(lab: Lab) -> dict[str, str]:
    """The version of each running etcd member."""
    return {name: lab.run(name, RUNNING).out.strip() for name in NODES}


def _kubernetes(lab: Lab) -> set[str]:
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    images = (p["spec"]["containers"][0]["image"] for p in pods if p["metadata"]["labels"]["component"] != "etcd")
    return {image.rpartition(":")[2] for image in images}


def _manifests(lab: Lab) -> dict[str, str]:
    """Checksums of all manifests except etcd's, by node."""
    files = " ".join(
        f"/etc/kubernetes/manifests/kube-{name}.yaml" for name in ("apiserver", "controller-manager", "scheduler")
    )
    return {name: lab.run(name, f"sha256sum {files}").out for name in NODES}


def _configuration(lab: Lab) -> tuple[str, dict[str, str]]:
    """The text of ClusterConfiguration, and the annotations of its ConfigMap."""
    found = lab.api.get(CONFIGURATION)
    return found["data"]["ClusterConfiguration"], found["metadata"].get("annotations", {})


def _local(text: str) -> dict[str, str]:
    local: dict[str, str] = yaml.safe_load(text)["etcd"]["local"]
    return local


def _started(lab: Lab) -> dict[str, datetime]:
    """When each member's container was started."""
    return {
        pod["spec"]["nodeName"]: datetime.fromisoformat(
            pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
        )
        for pod in lab.api.get(ETCD_PODS)["items"]
    }


def _images(lab: Lab, node: str, *tags: str) -> dict[str, str]:
    """The state of each image tag according to the fact `images`."""
    script = shlex.quote(node_files.fact("images"))
    images = [f"registry.k8s.io/etcd:{tag}" for tag in tags]
    # without probe.sh, nothing extends the time limits on a busy machine
    lines = lab.run(node, f"SLOWNESS=10 sh -c {script} images {' '.join(images)}").out.splitlines()
    return {line.split()[1].rpartition(":")[2]: line.split()[0] for line in lines}


def _as_released(plan):
    """Put the steps of a released plan into the plan, with what the release added where cgroup v1 is waived."""
    plan["hops"] = yaml.safe_load(RELEASED_ROLLBACK.read_text())["hops"]
    del plan["replacedObjects"]  # it knew of none
    for stage in plan["hops"][0]["stages"]:
        for step in stage["steps"]:
            if step["do"] == "kubeadm-node":
                step["with"]["ignorePreflightErrors"] = ["SystemVerification"]


def _upgrade(cluster: Lab, tmp_path: Path) -> None:
    """Let kubeadm move the etcd members to a later patch first, as a user with only the documented permissions."""
    subprocess.run([cluster.place.kubectl, "--kubeconfig", cluster.kubeconfig, "apply", "-f", RBAC], check=True)
    traces = tmp_path / "traces.jsonl"
    operator = Operator(cluster, tmp_path / "state", user="upgrade-cp", traces=traces)
    plan = operator.plan(tmp_path / "p.yaml", "--no-restart-once", *WAIVER)
    plan.write_text(write(with_move_etcd(load_checked(plan.read_bytes(), str(plan)))))
    order = [node.name for node in load_checked(plan.read_bytes(), str(plan)).control_planes]
    text, beside = _configuration(cluster)
    assert "imageTag" not in _local(text)
    assert _running(cluster) == dict.fromkeys(NODES, OLD)
    manifests = _manifests(cluster)
    for name in NODES:
        assert _images(cluster, name, TAG, "3.6.999-0") == {TAG: "offered", "3.6.999-0": "absent"}

    operator.run("apply", str(plan), "--yes", "--pause-after", "pin-etcd", code=8)
    pinned, noted = _configuration(cluster)
    assert _local(pinned) == {**_local(text), "imageTag": TAG}
    assert pinned.replace(f"    imageTag: {TAG}\n", "") == text, "only the tag was added"
    assert len(noted) == len(beside) + 1
    assert _running(cluster) == dict.fromkeys(NODES, OLD)
    assert {_images(cluster, name, TAG)[TAG] for name in NODES} == {"here"}

    operator.run("apply", str(plan), "--yes", "--pause-after", "etcd-members", code=8)
    assert _running(cluster) == dict.fromkeys(NODES, FIRST)
    assert _kubernetes(cluster) == {FROM}, "only etcd was upgraded"
    assert _manifests(cluster) == manifests, "only etcd's manifest was written"
    moved = [trace for trace in load_traces(traces) if trace.action == "move-etcd"]
    assert [(trace.node, trace.exit_code) for trace in moved] == [(name, 0) for name in order]
    started = _started(cluster)
    assert sorted(started, key=started.__getitem__) == order, "members were restarted one after another"

    operator.run("apply", str(plan), "--yes", "--pause-after", "unpin-etcd", code=8)
    assert _configuration(cluster) == (text, beside)
    assert _running(cluster) == dict.fromkeys(NODES, FIRST)

    finished = operator.run("apply", str(plan), "--yes").stderr
    assert f"is at {TO}" in finished
    assert _running(cluster) == dict.fromkeys(NODES, NEW)
    assert _kubernetes(cluster) == {TO}
    assert "imageTag" not in _local(_configuration(cluster)[0])
    nodes = cluster.api.get("/api/v1/nodes")["items"]
    assert {kubelet_version(node) for node in nodes} == {TO}
    assert not any("upgrade-cp" in str(node["metadata"]) for node in nodes)
    keep(traces, "etcd-way-out")


def test_released_plans_upgrade_and_roll_back(cluster: Lab, tmp_path: Path) -> None:
    """The rollback replaces all kubelets before the static pods."""
    operator = Operator(cluster, tmp_path / "administrator")
    plan, before = operator.plan(tmp_path / "before.yaml", *WAIVER), state(cluster)
    _upgrade(cluster, tmp_path)

    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    edit(rollback, _as_released)
    assert "do: restore-manifests" in rollback.read_text()
    operator.run("apply", str(rollback), "--yes")
    assert_restored(cluster, before)
    assert lasting(operator.plan(tmp_path / "again.yaml", *WAIVER)) == lasting(plan)
