"""The stage `prepare` finds problems before anything has changed. Then the plugin from krew upgrades the cluster."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.support.archive import current_archive
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.krew_user import KrewUser
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.lab import faults, services
from tests.lab.lab import Lab
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "`prepare` finds problems before anything has changed. Once they are fixed, the standalone archive, installed "
        "with krew, upgrades the cluster."
    ),
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
}

# state of a node: packages, holds, sources, indexes, static pods, the running kubelet, and our files
STATE = """
dpkg-query -W; apt-mark showhold; cat /etc/apt/sources.list.d/*
find /var/lib/apt/lists -type f ! -name lock -printf '%p %s %T@\\n' | sort
sha256sum /etc/kubernetes/manifests/* 2>/dev/null
systemctl show kubelet --property=MainPID,ExecMainStartTimestamp
ls -d /var/lib/upgrade-cp* 2>/dev/null || true
"""
LIST = "/etc/apt/sources.list.d/kubernetes.list"


@pytest.fixture(scope="module")
def cluster():
    with new_cluster("upgrades that fail while they prepare", 1, 1) as lab:
        yield lab


@pytest.fixture(scope="module")
def archive():
    return current_archive()


def _state(lab: Lab) -> dict[str, Any]:
    """The state of every node, on the node itself and in the API."""
    found: dict[str, Any] = {node.name: lab.run(node.name, STATE).out for node in lab.nodes}
    for node in lab.api.get("/api/v1/nodes")["items"]:
        metadata = node["metadata"]
        node_state = (
            metadata["labels"],
            sorted(metadata.get("annotations", {})),
            node["spec"],
            node["status"]["nodeInfo"],
        )
        found[f"Node {metadata['name']}"] = node_state
    return found


@contextmanager
def _other_source(lab: Lab, old: str, new: str) -> Iterator[None]:
    """Change the address of the worker's repository. apt's index stays as it is."""
    before = lab.run("w1", f"cat {LIST}").out
    lab.run("w1", f"sed -i 's#{old}#{new}#' {LIST}")
    assert lab.run("w1", f"cat {LIST}").out != before
    try:
        yield
    finally:
        lab.run("w1", f"cat >{LIST} <<'END'\n{before}END")


@contextmanager
def _full_disk(lab: Lab) -> Iterator[None]:
    """Fill the disk of our folder. It exists before and is private, as an administrator may have created it."""
    folder = "/var/lib/upgrade-cp"
    lab.run("w1", f"install -d -m 0700 {folder}")
    try:
        with faults.full_disk(lab, "w1", folder):
            lab.run("w1", f"chmod 0700 {folder}")
            yield
    finally:
        lab.run("w1", f"rm -rf {folder}")


BROKEN: dict[str, tuple[Callable[[Lab], AbstractContextManager[None]], str]] = {
    "no registry": (lambda lab: faults.service_stopped(lab, services.REGISTRY), "pull-images"),
    "no repository": (lambda lab: faults.service_stopped(lab, services.REPOSITORY), "fetch-packages"),
    "a full disk": (_full_disk, "disk-room: w1: "),
    "a repository at a closed port": (lambda lab: _other_source(lab, r":[0-9]\+/", ":9/"), "w1/fetch-packages"),
}


@pytest.mark.parametrize("name", BROKEN)
def test_problems_are_found_before_any_change(cluster: Lab, tmp_path: Path, name: str) -> None:
    breaks, where = BROKEN[name]
    operator = Operator(cluster, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    with breaks(cluster):
        before = _state(cluster)
        apply = operator.start("apply", str(plan), "--yes")
        _, output = apply.communicate(timeout=1800)
        # a check already finds the full disk, so no run starts
        code, ended = (4, 2) if name == "a full disk" else (5, 0)
        assert apply.returncode == code, output
        assert where in output
        assert "/first-control-plane" not in output
        operator.run("abort", code=ended)
        assert _state(cluster) == before


def test_a_version_that_does_not_exist_is_refused_before_any_change(cluster: Lab, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path / "state")
    before = _state(cluster)
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, to="v1.37.99", code=4)
    assert lines_with(plan.read_text(), "not offer", "v1.37.99")
    # after planning, nodes first ask for this version in the stage `prepare`
    output = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert lines_with(output, "no repository", "kubeadm 1.37.99", "http"), output
    operator.run("abort")
    assert _state(cluster) == before


def test_the_plugin_from_krew_upgrades_the_cluster_and_needs_no_repository_after_prepare(cluster, archive, tmp_path):
    user = KrewUser(cluster, tmp_path)
    user.installs(archive)
    user.types("kubectl upgrade-cp --version")
    assert "cgroup-v1" in user.types("kubectl upgrade-cp check", code=4)
    waiver = "--waive 'cgroup-v1=nodes move to cgroup v2 in spring@until=2999-12-31'"
    user.types(f"kubectl upgrade-cp plan {waiver} > p.yaml")
    user.types("kubectl upgrade-cp show p.yaml")

    user.types("kubectl upgrade-cp apply p.yaml --yes --pause-after prepare", code=8)
    with faults.service_stopped(cluster, services.REPOSITORY):
        user.types("kubectl upgrade-cp apply p.yaml --yes")
    assert set(kubelet_versions(cluster).values()) == {TO}

    user.types("kubectl upgrade-cp report -o html > run.html")
    assert "</html>" in (tmp_path / "run.html").read_text()
    assert "nothing to do" in user.types(f"kubectl upgrade-cp plan --to {TO} {waiver} > again.yaml")
