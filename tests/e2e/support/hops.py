"""Upgrades a cluster from one real release to the next and back, and checks the results."""

import re
from contextlib import contextmanager
from itertools import pairwise

import pytest

from bench.upgrade import workload
from tests.e2e.support.cluster_state import assert_restored, state
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean, assert_kubelets_run_from_their_files
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import conda_forge, minors
from tests.lab.versions import Version
from tests.support.output import lines_with

RELEASES = (*conda_forge.RELEASES, *(minors.newest(minor) for minor in minors.buildable()[1:]))
MARKER = "/api/v1/namespaces/default/configmaps"


def hops_to(first, last=None):
    """Parametrize a test with the hops to these minor versions. Without `last`, all later ones are included."""
    hops = [(old, new) for old, new in pairwise(RELEASES) if first <= new.minor <= (last or new.minor)]
    return pytest.mark.parametrize(("old", "new"), hops, ids=str)


def versions(lab):
    """The versions that the API server and the kubelets report, and those of the control plane's images."""
    kubelets = kubelet_versions(lab)
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    images = {pod["spec"]["containers"][0]["image"] for pod in pods if pod["metadata"]["labels"]["component"] != "etcd"}
    return {
        lab.api.get("/version")["gitVersion"],
        *kubelets.values(),
        *(image.rpartition(":")[2] for image in images),
    }


def etcd_version(lab):
    return lab.run("cp1", "/proc/$(pgrep -xo etcd)/exe --version").out.split()[2]


def assert_upgraded(cluster, new, upgraded, etcd_before):
    assert lines_with(upgraded, "All workloads", "healthy"), upgraded
    assert versions(cluster) == {str(new)}
    assert_kubelets_run_from_their_files(cluster)
    images = cluster.run("cp1", f"kubeadm config images list --kubernetes-version {new}").out
    (wanted,) = re.findall(r"/etcd:([\d.]+)-", images)
    # kubeadm never downgrades etcd, and v1.28.15 has a later patch of it than v1.29.4
    assert etcd_version(cluster) == max(wanted, etcd_before, key=Version.parse)
    cluster.api.must("POST", MARKER, {"metadata": {"name": "since"}, "data": {"written": "after the upgrade"}})


def assert_rolled_back(cluster, old, output, before, etcd_before):
    assert lines_with(output, "All workloads", "healthy")
    assert versions(cluster) == {str(old)}
    assert_kubelets_run_from_their_files(cluster)
    assert etcd_version(cluster) == etcd_before
    assert_restored(cluster, before)
    assert cluster.api.get(f"{MARKER}/since")["data"] == {"written": "after the upgrade"}
    assert_clean(cluster)


@contextmanager
def hop_cluster(old, new):
    with new_cluster(f"the hop from {old} to {new}", 1, 1, version=old, also=(new,), source=OWN_SOURCES) as cluster:
        workload.deploy(cluster, budget=False)
        yield cluster


def upgrade(operator, *flags):
    cluster = operator.lab
    etcd_before = etcd_version(cluster)
    plan = operator.plan(operator.state.with_name("p.yaml"), *WAIVER, *flags)
    output = operator.run("apply", str(plan), "--yes").stderr
    assert_upgraded(cluster, max(cluster.spec.versions), output, etcd_before)


@contextmanager
def rolled_back_afterwards(operator):
    """Roll back the upgrade that this context makes, and check that the cluster is as before."""
    cluster = operator.lab
    before, etcd_before = state(cluster), etcd_version(cluster)
    yield
    rollback = operator.state.with_name("rollback.yaml")
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    output = operator.run("apply", str(rollback), "--yes").stderr
    assert_rolled_back(cluster, cluster.spec.version, output, before, etcd_before)


def upgrade_and_roll_back(old, new, directory):
    with hop_cluster(old, new) as cluster:
        operator = Operator(cluster, directory / "state")
        with rolled_back_afterwards(operator):
            upgrade(operator)
