"""etcd members fail before a control plane is rebooted or replaced, or while it restarts. The tests run in order."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import pytest

from kubectl_upgrade.planfile.read import load_checked
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.disturbed_upgrade import assert_clean, in_restart
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The quorum guard works when etcd members fail before or during a restart or a reboot.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
}

BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
MANIFESTS = "sha256sum /etc/kubernetes/manifests/*"
STARTED = "ls /var/lib/upgrade-cp/keep-*/exchange/started"
LONGEST_BACK_OFF = 300


class Upgrade(NamedTuple):
    """A run that was stopped after its preparation, and the control planes in its order."""

    lab: Lab
    operator: Operator
    plan: Path
    order: tuple[str, ...]

    def go_on(self, *words: str, code: int = 0) -> str:
        """Apply the plan again. Returns what the operator sees."""
        return self.operator.run("apply", str(self.plan), "--yes", *words, code=code).stderr

    def recovered(self) -> None:
        """Wait until all nodes and their system pods are ready."""

        def missing() -> str:
            self.lab.wait_ready()
            self.lab.wait_settled()
            return ""

        # An API server crash-loops without quorum, and its back-off can exceed the lab's own timeout.
        until("the cluster's recovery", LONGEST_BACK_OFF + 120, missing)

    def versions(self) -> list[str]:
        """The kubelet's version on each control plane, in the run's order."""
        found = kubelet_versions(self.lab)
        return [found[name] for name in self.order]


@pytest.fixture(scope="module")
def cluster():
    with new_cluster("members of etcd that fail", 3, 0) as lab:
        yield lab


@pytest.fixture(scope="module")
def upgrade(cluster: Lab, tmp_path_factory: pytest.TempPathFactory) -> Upgrade:
    directory = tmp_path_factory.mktemp("quorum")
    operator = Operator(cluster, directory / "state")
    cluster.wait_settled()
    plan = operator.plan(directory / "p.yaml", *WAIVER)
    order = tuple(node.name for node in load_checked(plan.read_bytes(), str(plan)).control_planes)
    started = Upgrade(cluster, operator, plan, order)
    started.go_on("--pause-after", "trial", code=8)
    return started


@contextmanager
def _off(lab: Lab, names: Sequence[str]) -> Iterator[None]:
    """Cut the power of these nodes at the same time. At the end they boot."""
    with ExitStack() as stack:
        for name in names:
            stack.enter_context(faults.powered_off(lab, name))
        yield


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
        cluster.api.must("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "written"}})

    cluster.wait_ready()
    cluster.wait_settled()
    with booting_again(cluster) as reboots:
        operator.run(*command)
    assert reboots.count == {"cp1": 1, "cp2": 1, "cp3": 1}
    assert_clean(cluster)


def test_without_quorum_no_control_plane_is_touched(upgrade: Upgrade) -> None:
    first, *others = upgrade.order
    before = upgrade.lab.run(first, MANIFESTS).out
    with _off(upgrade.lab, others):
        assert lines_with(upgrade.go_on(code=6), "every control plane", "reachable")
        assert "to continue: kubectl upgrade-cp apply" in upgrade.operator.run("status").stdout
        assert upgrade.lab.run(first, MANIFESTS).out == before
    upgrade.recovered()
    assert upgrade.versions() == [FROM] * 3


def test_a_member_that_fails_before_the_restart_prevents_it(upgrade: Upgrade) -> None:
    """The run has looked before it started with the node. The node looks again when all is ready for its restart."""
    first, *others = upgrade.order
    before = upgrade.lab.run(first, MANIFESTS).out
    apply = upgrade.operator.start("apply", str(upgrade.plan), "--yes")
    in_restart(upgrade.lab, apply, first)
    with _off(upgrade.lab, others[:1]):
        _, output = apply.communicate(timeout=1800)
        assert apply.returncode == 5, output
        assert lines_with(output, "etcd", "lose", "quorum"), output
        assert upgrade.lab.run(first, MANIFESTS).out == before
        assert upgrade.versions() == [FROM] * 3
    upgrade.recovered()


def test_a_control_plane_that_has_lost_its_quorum_is_replaced_when_that_is_back(upgrade: Upgrade) -> None:
    first, *others = upgrade.order
    apply = upgrade.operator.start("apply", str(upgrade.plan), "--yes")
    upgrade.lab.run(first, f"until {STARTED}; do sleep 0.1; done >/dev/null 2>&1", limit=900)
    with _off(upgrade.lab, others):
        _, output = apply.communicate(timeout=1800)
        assert apply.returncode == 5, output
        assert lines_with(output, "no quorum", "https://"), output
    upgrade.recovered()
    assert f"is at {TO}" in upgrade.go_on()
    assert upgrade.versions() == [TO] * 3
