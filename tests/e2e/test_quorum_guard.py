"""A control plane fails after the run has started with another one, which must then not be rebooted."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.disturbed_maintenance import MOUNTED
from tests.e2e.disturbed_upgrade import assert_clean
from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.lab.spec import Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


@pytest.fixture
def cluster() -> Iterator[Lab]:
    lab = Lab(Spec(control_planes=3, workers=0, version=Version.parse(FROM), source=Version.parse(TO).minor_name))
    with lab.hold("a reboot without quorum"):
        lab.up()
        yield lab
        lab.down()


def test_a_control_plane_is_not_rebooted_while_another_is_down(cluster: Lab, tmp_path: Path) -> None:
    operator, hooks, plan = Operator(cluster, tmp_path / "state"), tmp_path / "hooks", tmp_path / "p.yaml"
    drained, proceed = tmp_path / "drained", tmp_path / "proceed"
    hooks.mkdir()
    (hooks / "after-drain").write_text(f"#!/bin/sh\ntouch {drained}\nuntil [ -e {proceed} ]; do sleep 0.2; done\n")
    (hooks / "after-drain").chmod(0o755)
    plan.write_text(operator.run("plan", "--reboot", "always", "--hooks", str(hooks), *WAIVER, *MOUNTED).stdout)
    command = ("apply", str(plan), "--yes", "--hooks", str(hooks))
    boot = cluster.run("cp1", BOOT_ID).out

    apply = operator.start(*command)
    until("the drain of cp1", 600, lambda: "" if drained.exists() else "its hook has not started")
    with faults.powered_off(cluster, "cp3"):
        proceed.touch()
        output = operator.end(apply, 5).stderr
        assert lines_with(output, "not reboot", "quorum"), output
        assert f"not healthy: https://{cluster.spec.node('cp3').address}:2379" in output
        assert cluster.run("cp1", BOOT_ID).out == boot
        written = cluster.api.ask("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "written"}})
        assert written[0] == 201

    cluster.wait_ready()
    cluster.wait_settled()
    with booting_again(cluster) as reboots:
        operator.run(*command)
    assert reboots.count == {"cp1": 1, "cp2": 1, "cp3": 1}
    assert_clean(cluster)
