"""Runs a plan as earlier releases wrote it: kubeadm moves etcd members to a later patch before the upgrade."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import pytest
import yaml

from kubectl_upgrade import node as node_files
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from tests.e2e.figures import availability
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version
from tests.support.etcd_stages import with_move_etcd
from tests.traces.trace import keep
from tests.traces.trace import load as load_traces

pytestmark = pytest.mark.full

# the etcd of FROM, the one that members need first, and that of TO
OLD, FIRST, NEW = "3.6.8", "3.6.11", "3.7.0"
TAG = f"{FIRST}-0"
NODES = ("cp1", "cp2", "cp3")
CONFIGURATION = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
ETCD_PODS = "/api/v1/namespaces/kube-system/pods?labelSelector=component%3Detcd"
RUNNING = "/proc/$(pgrep -xo etcd)/root/usr/local/bin/etcd --version | sed -n 's/^etcd Version: //p'"
RBAC = Path(__file__).parents[2] / "docs/rbac.yaml"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    lab = Lab(Spec(control_planes=3, workers=1, version=Version.parse(FROM), also=(Version.parse(TO),)))
    with lab.hold("the way out of an etcd minimum"):
        lab.up()
        yield lab
        lab.down()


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
    lines = lab.run(node, f"sh -c {script} images {' '.join(images)}").out.splitlines()
    return {line.split()[1].rpartition(":")[2]: line.split()[0] for line in lines}


def test_members_move_first_and_the_upgrade_goes_on(cluster: Lab, tmp_path: Path) -> None:
    """Done by a user who has only the documented rights."""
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

    with cluster.probe() as probe:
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
    assert {node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes} == {TO}
    assert not any("upgrade-cp" in str(node["metadata"]) for node in nodes)
    availability("etcd-moved-first", probe)
    keep(traces, "etcd-way-out")
