"""Plans that are refused before anything changes."""

from pathlib import Path
from typing import Any

import pytest

from tests.e2e.support.operator import TO, WAIVER, Operator, edit, stage
from tests.lab.lab import Lab
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "An unsafe edit, drift and a node that is down are refused before anything changes.",
    "nodes": ["3+3"],
    "versions": "v1.36",
    "has": ["containerd 2", "flannel"],
}


@pytest.fixture(scope="module")
def planned(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> bytes:
    directory = tmp_path_factory.mktemp("planned")
    return Operator(lab, directory / "state").plan(directory / "p.yaml", *WAIVER).read_bytes()


@pytest.fixture
def plan(planned: bytes, tmp_path: Path) -> Path:
    (tmp_path / "p.yaml").write_bytes(planned)
    return tmp_path / "p.yaml"


def test_planning_twice_gives_the_same_plan(lab: Lab, planned: bytes, tmp_path: Path) -> None:
    assert Operator(lab, tmp_path / "state").plan(tmp_path / "p.yaml", *WAIVER).read_bytes() == planned


def test_a_stale_plan_is_refused_with_its_drift(lab: Lab, plan: Path, tmp_path: Path) -> None:
    operator = Operator(lab, tmp_path / "state")
    lab.run("cp2", "apt-mark unhold kubelet && echo '# by hand' >> /etc/kubernetes/manifests/kube-scheduler.yaml")
    try:
        output = operator.run("apply", str(plan), "--yes", code=3).stderr
    finally:
        lab.run("cp2", "apt-mark hold kubelet && sed -i '/^# by hand$/d' /etc/kubernetes/manifests/kube-scheduler.yaml")
    assert "controlPlanes[cp2].held: was [kubeadm, kubectl, kubelet], is [kubeadm, kubectl]" in output
    assert "controlPlanes[cp2].manifests.kubeScheduler: was sha256:" in output


def test_an_unsafe_edit_of_a_real_plan_is_refused_with_its_line(lab: Lab, plan: Path, tmp_path: Path) -> None:
    operator = Operator(lab, tmp_path / "state")

    def forget_to_wait(document: Any) -> None:
        steps = stage(document, "first-control-plane")["steps"]
        steps.remove(next(step for step in steps if step["do"] == "wait-etcd"))

    edit(plan, forget_to_wait)
    output = operator.run("apply", str(plan), "--yes", code=3).stderr
    assert f"{plan}:" in output
    assert "wait-etcd" in output


def test_a_node_that_is_down_and_a_missing_waiver_both_block(lab: Lab, tmp_path: Path) -> None:
    lab.stop("w3")
    try:
        output = Operator(lab, tmp_path / "state").run("plan", "--to", TO, code=4).stderr
    finally:
        lab.start("w3")
        lab.wait_ready()
        lab.wait_settled()
    assert lines_with(output, "nodes-reachable", "w3:"), output
    assert lines_with(output, "BLOCKS", "cgroup v1", "v1.37"), output
