"""A closed window, a blocked drain and failures of workers, after the control plane has been upgraded."""

import json
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, edit, stage
from tests.lab import faults
from tests.lab.lab import NODES, Lab
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A worker keeps its old kubelet outside the maintenance window, and with a blocked drain, a removed flag or a "
        "preflight error."
    ),
    "nodes": ["1+3"],
    "versions": "v1.36 to v1.37",
}

WORKERS = ("w1", "w2", "w3")
BUDGETS = ("--waive", "disruption-budgets=a test blocks a drain on purpose@until=2999-12-31")
ONLY_WORKERS_LEFT = "only-workers-left"
# the control plane is not changed, so it needs no trial
PLAN_FLAGS = ("--no-trial", *WAIVER)
# v1.37 has removed it
REMOVED_FLAG = "--boot-id-file"
KUBELET_DEFAULTS = "/etc/default/kubelet"
KUBELET_STATE = "kubelet --version; systemctl show --property=ActiveEnterTimestamp kubelet"


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with new_cluster("upgrades of workers", 1, 3) as cluster:
        directory = tmp_path_factory.mktemp("control-plane")
        operator = Operator(cluster, directory / "state")
        plan = operator.plan(directory / "p.yaml", *PLAN_FLAGS)
        operator.run("apply", str(plan), "--yes", "--pause-after", "add-ons", code=8)
        operator.run("abort")
        cluster.snapshot(ONLY_WORKERS_LEFT)
        cluster.wait_settled()
        yield cluster


@pytest.fixture
def operator(lab: Lab, tmp_path: Path) -> Operator:
    """The operator of a cluster in which only workers are left to upgrade, and no run is active."""
    lab.restore(ONLY_WORKERS_LEFT)
    lab.wait_settled()
    return Operator(lab, tmp_path / "state")


def kubelets(lab: Lab) -> dict[str, str]:
    """Kubelet versions of all workers that are Ready."""
    found = {}
    for node in lab.api.get(NODES)["items"]:
        ready = any(c["type"] == "Ready" and c["status"] == "True" for c in node["status"].get("conditions") or [])
        if node["metadata"]["name"] in WORKERS and ready:
            found[node["metadata"]["name"]] = kubelet_version(node)
    return found


def untouched(lab: Lab, name: str, package: str = "kubeadm") -> bool:
    """Whether the node is neither cordoned nor labelled, and has the old version of this package."""
    node = lab.api.get(f"{NODES}/{name}")
    marks = str(node["metadata"].get("labels")) + str(node["metadata"].get("annotations"))
    installed = lab.run(name, f"dpkg-query -W -f '${{Version}}' {package}").out
    return (
        not node["spec"].get("unschedulable")
        and "upgrade-cp" not in marks
        and installed.startswith(FROM.removeprefix("v"))
    )


def window(opens_in_hours: int, closes_in_hours: int) -> str:
    now = datetime.now(UTC)
    return f"{now + timedelta(hours=opens_in_hours):%H:%M}-{now + timedelta(hours=closes_in_hours):%H:%M} UTC"


def test_no_worker_starts_outside_the_maintenance_window(lab: Lab, tmp_path: Path) -> None:
    """As the first test, it needs no restore."""
    operator, later = Operator(lab, tmp_path / "state"), window(6, 8)
    plan = operator.plan(tmp_path / "p.yaml", *PLAN_FLAGS, "--window", later)
    closed = operator.run("apply", str(plan), "--yes", code=8).stderr
    assert lines_with(closed, later, "opens"), closed
    assert kubelets(lab) == dict.fromkeys(WORKERS, FROM)
    assert all(untouched(lab, name) for name in WORKERS)
    assert json.loads(operator.run("status", "-o", "json").stdout)["run"] == ""


def test_a_blocking_budget_is_reported_and_its_node_stays_unchanged(
    lab: Lab, operator: Operator, tmp_path: Path
) -> None:
    with faults.immovable_workload(lab, "w2"):
        foretold = operator.run("check", "--to", TO, *WAIVER, code=4).stdout
        budget = f"PDB default/{faults.STUCK} (maxUnavailable: 0)"
        assert lines_with(foretold, budget, "never", "w2", f"default/{faults.STUCK}-"), foretold
        plan = operator.plan(
            tmp_path / "p.yaml", *PLAN_FLAGS, *BUDGETS, "--drain-timeout", "45", "--on-drain-timeout", "skip-node"
        )
        stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
        assert lines_with(stopped, "w2:", "delay", budget), stopped
        assert re.search(
            rf"timed out after 45 s waiting for w2 drained.*default/{faults.STUCK}-\S+: .*allows 0 evictions now",
            stopped,
        )
        assert "it needs 1 healthy pods and has 1 of 1" in stopped
        assert lines_with(stopped, "skipped", "not upgraded", TO), stopped
        assert kubelets(lab) == {"w1": TO, "w2": FROM, "w3": TO}
        assert untouched(lab, "w2", "kubelet"), "kubeadm is installed before the drain"
    operator.run("apply", str(plan), "--yes")
    assert kubelets(lab) == dict.fromkeys(WORKERS, TO)


def test_a_removed_flag_stops_the_new_kubelet_from_being_installed(
    lab: Lab, operator: Operator, tmp_path: Path
) -> None:
    plan = operator.plan(tmp_path / "p.yaml", *PLAN_FLAGS)
    operator.run("apply", str(plan), "--yes", "--pause-after", "add-ons", code=8)
    # Until the run has changed a node, the check removed-flags would stop it before w2 tests the flag itself.
    operator.run("apply", str(plan), "--yes", "--only", "w1", code=8)
    # The running kubelet may be built from the source of TO, so it is not restarted with this flag.
    add = f"s#^KUBELET_EXTRA_ARGS=#&{REMOVED_FLAG}=/proc/sys/kernel/random/boot_id #"
    lab.run("w2", f"sed -i '{add}' {KUBELET_DEFAULTS} && grep -e {REMOVED_FLAG} {KUBELET_DEFAULTS}")
    before = lab.run("w2", KUBELET_STATE).out
    stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert lines_with(stopped.partition("error: ")[2], REMOVED_FLAG, KUBELET_DEFAULTS), stopped
    assert lines_with(stopped, "kubectl upgrade-cp apply", str(plan))
    assert lab.run("w2", KUBELET_STATE).out == before
    assert kubelets(lab) == {"w1": TO, "w2": FROM, "w3": FROM}

    lab.run("w2", f"sed -i 's#{REMOVED_FLAG}=[^ ]* ##' {KUBELET_DEFAULTS}")
    finished = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert not lines_with(finished, "w1", "mark-node")
    assert kubelets(lab) == dict.fromkeys(WORKERS, TO)


def test_a_preflight_error_that_is_not_ignored_installs_no_kubelet(
    lab: Lab, operator: Operator, tmp_path: Path
) -> None:
    """The preflight of kubeadm fails. A script without error checks would install a kubelet that cannot start."""

    def ignore_nothing(document) -> None:
        (step,) = [step for step in stage(document, "workers")["steps"] if step["do"] == "prepare-kubelet"]
        del step["with"]["ignorePreflightErrors"]

    plan = edit(operator.plan(tmp_path / "p.yaml", *PLAN_FLAGS, "--select", "w2"), ignore_nothing)
    before = lab.run("w2", KUBELET_STATE).out
    stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
    assert "SystemVerification" in stopped
    assert f"{TO}/workers/w2/prepare-kubelet" in stopped
    assert "apply" in stopped.rpartition("->")[2]
    assert lab.run("w2", KUBELET_STATE).out == before
    assert kubelets(lab) == dict.fromkeys(WORKERS, FROM)
    assert untouched(lab, "w1")

    operator.run("abort")
    assert untouched(lab, "w2", "kubelet")
