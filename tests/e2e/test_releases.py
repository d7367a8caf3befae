"""Every hop between the releases that the lab can provide, forwards and back, each with its own binaries."""

from __future__ import annotations

from itertools import pairwise

import pytest

from bench.upgrade import workload
from tests.e2e.cluster_state import assert_restored, state
from tests.e2e.disturbed_upgrade import assert_clean
from tests.e2e.operator import TO, WAIVER, Operator
from tests.lab import conda_forge, minors
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.support.output import lines_with

RELEASES = (*conda_forge.RELEASES, *(minors.newest(minor) for minor in minors.buildable()[1:]))
# this hop takes etcd from 3.5 to 3.6, and needs no compiled Kubernetes; the older image has no etcdutl
IN_CI = "v1.34"
HOPS = [
    pytest.param(old, new, id=f"{old}-{new}", marks=pytest.mark.lab if new.minor_name == IN_CI else pytest.mark.full)
    for old, new in pairwise(RELEASES)
]
MARKER = "/api/v1/namespaces/default/configmaps"


def versions(lab):
    """The versions that the API server and the kubelets report, and those of the control plane's images."""
    nodes = lab.api.get("/api/v1/nodes")["items"]
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    images = {pod["spec"]["containers"][0]["image"] for pod in pods if pod["metadata"]["labels"]["component"] != "etcd"}
    return {
        lab.api.get("/version")["gitVersion"],
        *(node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes),
        *(image.rpartition(":")[2] for image in images),
    }


def etcd_version(lab):
    return lab.run("cp1", "/proc/$(pgrep -xo etcd)/exe --version").out.split()[2]


@pytest.fixture
def cluster(old, new):
    debian = 13 if str(new) == TO else 12  # other tests run that hop on Debian 12
    lab = Lab(Spec(control_planes=1, workers=1, version=old, also=(new,), load_balancer=False, debian=debian))
    with lab.hold(f"the hop from {old} to {new}"):
        lab.up()
        workload.deploy(lab, budget=False)
        yield lab
        lab.down()


@pytest.mark.parametrize(("old", "new"), HOPS)
def test_a_release_is_upgraded_and_rolled_back(cluster, old, new, tmp_path):
    operator = Operator(cluster, tmp_path / "state")
    before, etcd_before = state(cluster), etcd_version(cluster)

    upgraded = operator.run("apply", str(operator.plan(tmp_path / "upgrade.yaml", *WAIVER)), "--yes").stderr
    assert lines_with(upgraded, "All workloads", "healthy"), upgraded
    assert versions(cluster) == {str(new)}
    wanted = cluster.run("cp1", f"kubeadm config images list --kubernetes-version {new}").out
    assert f"/etcd:{etcd_version(cluster)}-" in wanted
    cluster.api.must("POST", MARKER, {"metadata": {"name": "since"}, "data": {"written": "after the upgrade"}})

    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    assert lines_with(operator.run("apply", str(rollback), "--yes").stderr, "All workloads", "healthy")
    assert versions(cluster) == {str(old)}
    assert etcd_version(cluster) == etcd_before
    assert_restored(cluster, before)
    assert cluster.api.get(f"{MARKER}/since")["data"] == {"written": "after the upgrade"}
    assert_clean(cluster)


@pytest.mark.full
def test_one_plan_covers_all_downloaded_releases(tmp_path):
    """Five hops. Until the last one, no image of etcd that kubeadm asks for has etcdutl."""
    first, *later = conda_forge.RELEASES
    lab = Lab(Spec(control_planes=1, workers=1, version=first, also=tuple(later), load_balancer=False))
    with lab.hold(f"the hops from {first} to {later[-1]}"):
        lab.up()
        workload.deploy(lab, budget=False)
        assert "etcdutl" not in lab.run("cp1", "ls /proc/$(pgrep -xo etcd)/root/usr/local/bin").out
        operator = Operator(lab, tmp_path / "state")
        operator.run("apply", str(operator.plan(tmp_path / "upgrade.yaml", *WAIVER)), "--yes")
        assert versions(lab) == {str(later[-1])}
        # the trial needs a target of v1.32 or later
        assert {one["version"] for one in operator.skipped()} == {"v1.30.3", "v1.31.4"}
        backups = lab.run("cp1", "ls /var/backups/upgrade-cp").out.split()
        assert sorted(name.partition("-")[2] for name in backups) == [str(version) for version in later]
        assert_clean(lab)
        lab.down()
