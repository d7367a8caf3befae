"""Upgrades nodes with plain binaries in /opt/bin. One new kubelet does not start and is rolled back first."""

from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.versions import Version
from tests.support.output import lines_with
from tests.traces.trace import keep

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Binaries in /opt/bin are upgraded, and a kubelet that does not start is reverted.",
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
    "has": ["plain binaries"],
}

# stands for whatever lets the old kubelet start on a node, and not the new one
DROP_IN = "/etc/systemd/system/kubelet.service.d/99-old-only.conf"
OLD_ONLY = f"""[Service]
ExecStartPre=/bin/sh -c '/opt/bin/kubelet --version | grep -Fv {TO}'
"""
PROGRAMS = """
cd /opt/bin && ls && kubeadm version -o short && ./kubelet --version && ./kubectl version --client | head -n 1
command -v dpkg-query >/dev/null && dpkg-query -W kubeadm kubelet kubectl 2>&1 | grep -c 'no packages found'
"""


@pytest.fixture(scope="module")
def plain():
    with new_cluster("nodes with plain binaries", 1, 1, packages="binary") as lab:
        yield lab


def test_a_kubelet_that_does_not_start_is_rolled_back_and_upgraded_later(plain: Lab, tmp_path: Path) -> None:
    plain.run("w1", f"cat >{DROP_IN} <<'END'\n{OLD_ONLY}END\nsystemctl daemon-reload")
    operator = Operator(plain, tmp_path / "state", traces=tmp_path / "traces.jsonl")
    # the newest patch that the node's download server has
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, to=Version.parse(TO).minor_name)
    assert f"to: {TO}" in plan.read_text()
    assert plan.read_text().count("packages: binary") == len(plain.nodes)

    output = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert lines_with(output, "replace-kubelet", "w1", "exited"), output
    assert lines_with(output, "kubelet", f"runs {FROM} again"), output
    assert kubelet_versions(plain) == {"cp1": TO, "w1": FROM}

    plain.run("w1", f"rm {DROP_IN} && systemctl daemon-reload")
    assert f"is at {TO}" in operator.run("apply", str(plan), "--yes").stderr
    assert kubelet_versions(plain) == {"cp1": TO, "w1": TO}
    for node in plain.nodes:
        found = plain.run(node.name, PROGRAMS).out.split()
        assert found == ["kubeadm", "kubectl", "kubelet", TO, "Kubernetes", TO, "Client", "Version:", TO, "3"]
    keep(tmp_path / "traces.jsonl", "plain-binaries")
