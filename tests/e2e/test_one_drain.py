"""An upgrade of 3 control planes and 3 workers that takes updates, reboots and hooks along, in one drain a node."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from bench.upgrade import workload
from tests.e2e.disturbed_maintenance import BOOT_LIMIT, MOUNTED, Client, Hooks, expect_short_boots
from tests.e2e.disturbed_upgrade import assert_upgraded, packages
from tests.e2e.figures import availability, figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab.lab import Lab
from tests.lab.maintenance import FIRMWARE, HELD, NEW, OLD, booting_again, offer_updates
from tests.lab.spec import Spec
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

NODES = ("cp1", "cp2", "cp3", "w1", "w2", "w3")
# nothing disturbs these between cordon and uncordon
UNDISTURBED = ("cp1", "w1", "w3")
WORKERS = ("--max-unavailable", "2", "--max-failures", "1")
FRESH = "fresh"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    lab = Lab(Spec(control_planes=3, workers=3, version=Version.parse(FROM), also=(Version.parse(TO),)))
    with lab.hold("one drain for everything"):
        lab.up()
        offer_updates(lab)
        workload.deploy(lab)
        lab.snapshot(FRESH)
        lab.wait_settled()
        yield lab
        lab.down()


def drains(operator: Operator, what: str) -> dict[str, int]:
    """How often the last run has brought each drained node back. Adds to the figures how long nodes were cordoned.

    The step drain-node itself runs again after a client was killed, and finds the node empty.
    """
    report = json.loads(operator.run("report", "-o", "json").stdout)
    works: dict[str, list[Any]] = {target["name"]: target["works"] for target in report["targets"]}
    for name in UNDISTURBED:
        began = next(work["began"] for work in works[name] if work["step"] == "drain-node")
        ended = next(work["ended"] for work in works[name] if work["step"] == "uncordon-node")
        seconds = (datetime.fromisoformat(ended) - datetime.fromisoformat(began)).total_seconds()
        figure(f"{what}-seconds-cordoned-{name}", seconds, "s", "reported")
    return {
        name: [(work["step"], work["how"]) for work in works[name]].count(("uncordon-node", "done")) for name in NODES
    }


def test_one_drain_takes_everything_along(cluster: Lab, tmp_path: Path) -> None:
    """The client is killed in a hook, while cp2 installs updates, and while cp3 is down. cp2 and w2 do not come back
    until somebody starts them.
    """
    operator, hooks = Operator(cluster, tmp_path / "state"), Hooks(tmp_path)
    flags = ("--os-updates", "--hooks", str(hooks.folder), *WORKERS, *WAIVER, *MOUNTED)
    plan = operator.plan(tmp_path / "p.yaml", *flags)
    expect_short_boots(plan)
    client = Client(operator, plan, hooks)
    with booting_again(cluster) as reboots, cluster.probe(every=0.5) as probe:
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

        reboots.stay_off.add("w2")
        stopped, calls = client.run_until_storage_is_whole(code=5)
        assert not [call for call in calls if call.startswith(("w2", "w3"))], "the first worker finishes alone"
        assert lines_with(stopped, "1 of 3", "failed", "2 are done"), stopped
        assert lines_with(stopped, "w2", "unreachable", f"{BOOT_LIMIT} s"), stopped
        assert lines_with(stopped, "without it", "kubectl"), stopped
        reboots.stay_off.clear()

        client.run()
    availability("one-drain", probe)
    assert_upgraded(cluster)
    assert reboots.count == dict.fromkeys(NODES, 1)
    assert drains(operator, "one-drain") == dict.fromkeys(NODES, 1)
    hooks.assert_called(NODES)
    for name in NODES:
        found = packages(cluster, name)
        assert (found[FIRMWARE], found[HELD]) == (NEW, OLD)


def test_an_upgrade_alone_needs_as_many_drains(cluster: Lab, tmp_path: Path) -> None:
    cluster.restore(FRESH)
    cluster.wait_settled()
    operator = Operator(cluster, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WORKERS, *WAIVER)
    operator.run("apply", str(plan), "--yes")
    assert drains(operator, "upgrade-alone") == dict.fromkeys(NODES, 1)
