"""A machine with cgroup v2, AppArmor and containerd 2 is upgraded and rebooted without a waiver."""

import pytest
from ruamel.yaml import YAML

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_upgrade import assert_upgraded
from tests.e2e.support.operator import Operator, edit, stage
from tests.lab import machine

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A virtual machine has its trial, upgrade and reboot without a waiver. Its CPU is emulated, so its probes are"
        " less frequent."
    ),
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
    "has": ["Debian 12", "cgroup v2 on a control plane node", "AppArmor", "containerd 2"],
}

SYSTEM = "stat -fc %T /sys/fs/cgroup; cat /proc/$(pgrep -xo kube-apiserver)/attr/current"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a stock machine", 1, 0, layout="stock", like_ubuntu=True, has_endpoint=False) as created:
        yield created


def test_an_upgrade_with_a_reboot_needs_no_exception(lab, tmp_path):
    assert lab.run("cp1", SYSTEM).out.splitlines() == ["cgroup2fs", "cri-containerd.apparmor.d (enforce)"]
    operator, boot_id = Operator(lab, tmp_path / "state"), machine.boot_id(lab.place, lab.nodes[0])
    plan = operator.plan(tmp_path / "p.yaml", "--reboot", "always")
    document = YAML(typ="safe").load(plan.read_text())
    assert not document.get("waivers")
    assert "ignorePreflightErrors" not in str(document["hops"])
    assert stage(document, "trial")["targets"] == ["cp1"]

    edit(plan, lambda edited: edited["availability"].update(everySeconds=30))  # saves CPU time
    operator.run("apply", str(plan), "--yes")
    assert operator.skipped() == []
    assert machine.boot_id(lab.place, lab.nodes[0]) != boot_id
    assert_upgraded(lab)
