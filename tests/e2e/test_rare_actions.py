"""Runs the actions that no default plan has, on one node. With `COLLECT_TRACES`, this yields their recordings."""

import json

import pytest
import yaml

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.disturbed_upgrade import assert_clean, packages
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab.maintenance import FIRMWARE, NEW, booting_again, offer_updates

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A `--two-step` upgrade works when kubeadm restarts the components. A directory of plans installs OS updates "
        "and reboots the node."
    ),
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
}

BACKUPS = "ls /var/backups/upgrade-cp"


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    with new_cluster("actions that no default plan has", 1, 0, source=OWN_SOURCES) as lab:
        yield Operator(lab, tmp_path_factory.mktemp("state"))


def version(lab):
    reported = json.loads(lab.run("cp1", "curl -sk --noproxy '*' https://127.0.0.1:6443/version").out)
    return reported["gitVersion"], int(reported["emulationMinor"])


def test_updates_and_one_reboot_from_a_directory_of_plans(operator, tmp_path):
    lab = operator.lab
    context = yaml.safe_load(lab.kubeconfig.read_text())["current-context"]
    offer_updates(lab)
    before = packages(lab, "cp1")
    (tmp_path / f"{context}.yaml").write_text(operator.run("plan", "--os-updates", *WAIVER, *MOUNTED).stdout)
    operator.run("prepare", str(tmp_path))
    with booting_again(lab) as reboots:
        for _ in range(2):
            operator.run("apply", str(tmp_path), "--campaign", "night", "--yes")
    assert json.loads(operator.run("status", str(tmp_path), "-o", "json").stdout)["states"] == {"done": 1}
    assert reboots.count == {"cp1": 1}
    assert packages(lab, "cp1") == before | {FIRMWARE: NEW}
    lab.wait_settled()


def test_two_steps_by_kubeadm(operator, tmp_path):
    lab = operator.lab
    old, new = lab.spec.versions
    plan = operator.plan(tmp_path / "p.yaml", "--two-step", "--no-restart-once", *WAIVER)

    operator.run("apply", str(plan), "--yes", code=8)
    assert version(lab) == (TO, old.minor)
    etcd = lab.run("cp1", "pgrep -x etcd").out
    operator.run("apply", str(plan), "--yes", "--pause-after", "final-control-planes", code=8)
    assert (version(lab), kubelet_versions(lab)) == ((TO, new.minor), {"cp1": FROM})
    assert lab.run("cp1", "pgrep -x etcd").out == etcd, "etcd was restarted"
    operator.run("apply", str(plan), "--yes")
    assert version(lab) == (TO, new.minor)

    assert_clean(lab)

    assert lab.run("cp1", BACKUPS).out
    operator.run("backups", "prune", "--older-than", "0", "--yes")
    assert lab.run("cp1", BACKUPS, check=False).out == ""
