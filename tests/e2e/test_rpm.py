"""Upgrades clusters whose nodes use dnf or zypper."""

from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.versions import Version

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Nodes with rpm packages and version locks are upgraded.",
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
    "has": ["dnf on Debian", "zypper on Debian"],
}

REPOSITORIES = {"dnf": "/etc/yum.repos.d/kubernetes.repo", "zypper": "/etc/zypp/repos.d/kubernetes.repo"}
HOLDS = {"dnf": "dnf -q versionlock list", "zypper": "zypper locks"}
PACKAGES = "rpm -q --qf '%{NAME} %{VERSION}\\n' kubeadm kubelet kubectl"
TEMPORARY_FILES = "ls -A /var/tmp --ignore 'systemd-private-*'"


@pytest.fixture(scope="module", params=HOLDS)
def cluster(request):
    with new_cluster(f"the tests of {request.param}", 1, 1, packages=request.param) as lab:
        yield lab


def test_every_node_is_upgraded_and_package_holds_are_kept(cluster: Lab, tmp_path: Path) -> None:
    family = cluster.spec.packages
    if family == "dnf":
        for node in cluster.nodes:
            cluster.run(node.name, "dnf -q versionlock add kubelet")
    holds = {node.name: cluster.run(node.name, HOLDS[family]).out for node in cluster.nodes}
    sources = {node.name: cluster.run(node.name, f"cat {REPOSITORIES[family]}").out for node in cluster.nodes}
    temporary = {node.name: cluster.run(node.name, TEMPORARY_FILES).out for node in cluster.nodes}
    operator = Operator(cluster, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    assert plan.read_text().count(f"packages: {family}") == len(cluster.nodes), "one control plane and one pool"
    output = operator.run("apply", str(plan), "--yes").stderr
    assert f"is at {TO}" in output
    assert set(kubelet_versions(cluster).values()) == {TO}
    for node in cluster.nodes:
        installed = cluster.run(node.name, PACKAGES).out.split()
        assert installed == ["kubeadm", TO[1:], "kubelet", TO[1:], "kubectl", TO[1:]]
        assert cluster.run(node.name, HOLDS[family]).out == holds[node.name].replace(FROM[1:], TO[1:])
        source = sources[node.name].replace(cluster.spec.version.minor_name, Version.parse(TO).minor_name)
        assert cluster.run(node.name, f"cat {REPOSITORIES[family]}").out == source
        assert cluster.run(node.name, "ls -A /var/lib/upgrade-cp", check=False).out == ""
        assert cluster.run(node.name, TEMPORARY_FILES).out == temporary[node.name]
