"""An upgrade that also installs OS updates and containerd, reboots and runs hooks, with one drain per node."""

import json
from pathlib import Path

import pytest

from bench.upgrade import workload
from tests.e2e.support import containerd
from tests.e2e.support.disturbed_maintenance import BOOT_LIMIT, MOUNTED, Client, Hooks, expect_short_boots
from tests.e2e.support.disturbed_upgrade import assert_upgraded, packages
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import containerd_releases
from tests.lab.maintenance import FIRMWARE, HELD, NEW, OLD
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "An upgrade, OS updates, containerd, a reboot and hooks need one drain per node, although the client is killed."
    ),
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
    "has": ["containerd 1.6", "containerd 2"],
}

NODES = ("cp1", "cp2", "cp3", "w1")


@pytest.fixture(scope="module")
def rebooting_cluster():
    with containerd.cluster(3, 1) as (lab, reboots):
        workload.deploy(lab, budget=False)
        yield lab, reboots


def drains(operator: Operator) -> dict[str, int]:
    """How often the last run has uncordoned each node.

    The step drain-node itself runs again after a client was killed, and finds the node empty.
    """
    report = json.loads(operator.run("report", "-o", "json").stdout)
    works = {target["name"]: target["works"] for target in report["targets"]}
    return {
        name: [(work["step"], work["how"]) for work in works[name]].count(("uncordon-node", "done")) for name in NODES
    }


def test_one_drain_takes_everything_along(rebooting_cluster, tmp_path: Path) -> None:
    """The client is killed in a hook, while cp2 installs updates, and while cp3 is down. cp2 does not come back until
    somebody starts it.
    """
    cluster, reboots = rebooting_cluster
    operator, hooks = Operator(cluster, tmp_path / "state"), Hooks(tmp_path)
    assert "add --containerd VERSION" in containerd.plan(operator, "--os-updates", code=4)[1]
    flags = ("--os-updates", "--containerd", "2.3", "--hooks", str(hooks.folder), *WAIVER, *MOUNTED)
    plan = operator.plan(tmp_path / "p.yaml", *flags)
    expect_short_boots(plan)
    client = Client(operator, plan, hooks)
    client.kill_in_hook()
    client.kill_in_installation("cp2")

    reboots.stay_off.add("cp2")
    stopped = client.run(code=5)
    assert lines_with(stopped, "cp2", "unreachable", f"{BOOT_LIMIT} s"), stopped
    assert lines_with(stopped, "other control planes", "keep"), stopped
    assert not [call for call in hooks.calls if call.startswith("cp3")]
    assert "no answer" in operator.run("status").stdout
    reboots.stay_off.clear()

    client.kill_in_reboot("cp3", reboots)
    client.run()
    assert_upgraded(cluster)
    containerd.assert_all_run(cluster, containerd_releases.NEW)
    assert reboots.count == dict.fromkeys(NODES, 1)
    assert drains(operator) == dict.fromkeys(NODES, 1)
    hooks.assert_called(NODES)
    for name in NODES:
        found = packages(cluster, name)
        assert (found[FIRMWARE], found[HELD]) == (NEW, OLD)
    report = operator.run("report", "-o", "markdown").stdout
    assert f"| {FIRMWARE} | {OLD} | {NEW} |" in report
    assert lines_with(report, HELD, "hold", OLD), report
    again = operator.run("plan", "--os-updates", *WAIVER, *MOUNTED).stderr
    assert "no security updates" in again
