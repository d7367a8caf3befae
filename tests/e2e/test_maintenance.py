"""A patch night on a real cluster: updates, reboots and hooks, with a client that is killed again and again."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.disturbed_maintenance import BOOT_LIMIT, MOUNTED, Client, Hooks, expect_short_boots
from tests.e2e.disturbed_upgrade import assert_clean, packages
from tests.e2e.operator import FROM, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.maintenance import FIRMWARE, HELD, NEW, OLD, booting_again, offer_updates
from tests.lab.spec import Spec
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

NODES = ("cp1", "cp2", "cp3", "w1", "w2")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    lab = Lab(Spec(control_planes=3, workers=2, version=Version.parse(FROM), also=()))
    with lab.hold("a patch night"):
        lab.up()
        offer_updates(lab)
        yield lab
        lab.down()


def _plan(operator: Operator, file: Path, *words: str) -> Path:
    file.write_text(operator.run("plan", *words, *WAIVER, *MOUNTED).stdout)
    return file


def test_a_patch_night_survives_its_client(cluster: Lab, tmp_path: Path) -> None:
    operator, hooks = Operator(cluster, tmp_path / "state"), Hooks(tmp_path)
    before = {name: packages(cluster, name) for name in NODES}
    plan = _plan(operator, tmp_path / "night.yaml", "--os-updates", "--hooks", str(hooks.folder))
    assert "install-kube" not in plan.read_text()
    client = Client(operator, plan, hooks)
    with booting_again(cluster) as reboots:
        client.kill_in_hook()
        client.kill_in_installation("cp2")
        client.kill_in_reboot("cp3", reboots)
        _, calls = client.run_until_storage_is_whole()
    assert not [call for call in calls if call.startswith("w2")]
    assert reboots.count == dict.fromkeys(NODES, 1)
    hooks.assert_called(NODES)
    for name in NODES:
        after = packages(cluster, name)
        assert (after.pop(FIRMWARE), before[name].pop(FIRMWARE)) == (NEW, OLD)
        assert after == before[name]
        assert after[HELD] == OLD
    assert_clean(cluster)
    report = operator.run("report", "-o", "markdown").stdout
    assert f"| {FIRMWARE} | {OLD} | {NEW} |" in report
    assert lines_with(report, HELD, "hold", OLD), report
    again = operator.run("plan", "--os-updates", *WAIVER, *MOUNTED).stderr
    assert "no security updates" in again


def test_a_node_that_does_not_come_back_stops_the_run(cluster: Lab, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path / "state")
    plan = _plan(operator, tmp_path / "reboot.yaml", "--reboot", "always", "--select", "w1")
    expect_short_boots(plan)
    with booting_again(cluster) as reboots:
        reboots.stay_off.add("w1")
        stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
        assert lines_with(stopped, "w1", "unreachable", f"{BOOT_LIMIT} s"), stopped
        assert reboots.count == dict.fromkeys(("cp1", "cp2", "cp3"), 1)
        reboots.stay_off.clear()
        operator.run("apply", str(plan), "--yes")
        assert reboots.count["w1"] == 1
    assert_clean(cluster)
