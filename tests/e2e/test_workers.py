"""Problems on workers, after all control planes have been upgraded."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.e2e.disturbed_upgrade import UpgradeRecord, upgrade
from tests.e2e.operator import FROM, TO, WAIVER, Operator, edit, stage
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version

pytestmark = pytest.mark.full

CONTROL_PLANES_DONE = "control-planes-done"

# 1.37 has removed it
FLAG = "--boot-id-file"
VALUE = "/proc/sys/kernel/random/boot_id"
DEFAULT = "/etc/default/kubelet"


@pytest.fixture(scope="module")
def lab():
    cluster = Lab(Spec(control_planes=3, workers=3, version=Version.parse(FROM), also=(Version.parse(TO),)))
    with cluster.hold("what goes wrong on workers"):
        cluster.up()
        yield cluster
        cluster.down()


@pytest.fixture(scope="module")
def record(lab, tmp_path_factory):
    return upgrade(lab, tmp_path_factory.mktemp("upgrade"), snapshot=CONTROL_PLANES_DONE)


def _kubelet(lab: Lab, node: str) -> tuple[str, str]:
    """The version of the installed kubelet, and the start time of the running one."""
    version = lab.run(node, "kubelet --version").out.split()[-1]
    return version, lab.run(node, "systemctl show --value --property=ActiveEnterTimestamp kubelet").out.strip()


def _node(lab: Lab, name: str) -> tuple[str, str]:
    node = lab.api.get(f"/api/v1/nodes/{name}")
    ready = next(c["status"] for c in node["status"]["conditions"] if c["type"] == "Ready")
    return node["status"]["nodeInfo"]["kubeletVersion"], ready


def test_a_flag_that_the_new_kubelet_does_not_know_stops_its_installation(lab: Lab, record: UpgradeRecord) -> None:
    assert record.finished
    lab.restore(CONTROL_PLANES_DONE)
    add = f"sed -i 's#^KUBELET_EXTRA_ARGS=#&{FLAG}={VALUE} #' {DEFAULT} && grep -e {FLAG} {DEFAULT}"
    lab.run("w2", f"{add} && systemctl restart kubelet")
    stopped = record.operator.run("apply", str(record.plan), "--yes", code=5).stderr

    assert _node(lab, "w1") == (TO, "True")
    assert FLAG in stopped
    assert DEFAULT in stopped
    assert f"kubectl upgrade-cp apply {record.plan}" in stopped
    assert _kubelet(lab, "w2")[0] == FROM
    assert _node(lab, "w2") == (FROM, "True")

    lab.run("w2", f"sed -i 's#{FLAG}=[^ ]* ##' {DEFAULT}")
    finished = record.operator.run("apply", str(record.plan), "--yes").stderr
    assert "w1         mark-node" not in finished
    assert {_node(lab, name) for name in ("w1", "w2", "w3")} == {(TO, "True")}


def test_a_preflight_error_that_is_not_ignored_installs_no_kubelet(
    lab: Lab, record: UpgradeRecord, tmp_path: Path
) -> None:
    """The preflight of kubeadm fails. A script without error checks would install a kubelet that cannot start."""
    lab.restore(CONTROL_PLANES_DONE)
    record.operator.run("abort")
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)

    def take_out(document: Any) -> None:
        (step,) = [s for s in stage(document, "workers")["steps"] if s["do"] == "prepare-kubelet"]
        del step["with"]["ignorePreflightErrors"]

    edit(plan, take_out)
    before = _kubelet(lab, "w1")
    stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert "SystemVerification" in stopped
    assert f"{TO}/workers/w1/prepare-kubelet" in stopped
    assert "apply" in stopped.rpartition("->")[2]
    assert _kubelet(lab, "w1") == before
    assert _node(lab, "w1") == (FROM, "True")
    assert _node(lab, "w2") == (FROM, "True")

    operator.run("abort")
    unmarked = lab.api.get("/api/v1/nodes/w1")
    assert not unmarked["spec"].get("unschedulable")
    assert "upgrade-cp" not in str(unmarked["metadata"]["labels"]) + str(unmarked["metadata"]["annotations"])
