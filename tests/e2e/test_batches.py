"""Upgrades workers in batches, after all control planes have been upgraded."""

from __future__ import annotations

import re
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from subprocess import Popen

import pytest

from tests.e2e.operator import FROM, TO, WAIVER, Operator
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.support.output import lines_with

# each test restores a snapshot first, which takes half a minute
pytestmark = pytest.mark.full

WORKERS = ("w1", "w2", "w3")
BUDGETS = ("--waive", "disruption-budgets=a test blocks a drain on purpose@until=2999-12-31")
CANARY = ("--canary", "1", "--pause-after-canary")
NODES = "/api/v1/nodes"
ONLY_WORKERS_LEFT = "only-workers-left"


@pytest.fixture(scope="module")
def only_workers_left(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The name of a snapshot in which only workers are left to upgrade and no run is active."""
    operator = Operator(lab, tmp_path_factory.mktemp("control-planes"))
    plan = operator.plan(operator.state / "p.yaml", *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", "other-control-planes", code=8)
    operator.run("abort")
    lab.snapshot(ONLY_WORKERS_LEFT)
    return ONLY_WORKERS_LEFT


@pytest.fixture
def operator(lab: Lab, only_workers_left: str, tmp_path: Path) -> Operator:
    """An operator who makes a new plan from that snapshot."""
    lab.restore(only_workers_left)
    return Operator(lab, tmp_path / "state")


def kubelets(lab: Lab) -> dict[str, str]:
    """Kubelet versions of all workers that are Ready."""
    found = {}
    for node in lab.api.get(NODES)["items"]:
        ready = any(c["type"] == "Ready" and c["status"] == "True" for c in node["status"].get("conditions") or [])
        if node["metadata"]["name"] in WORKERS and ready:
            found[node["metadata"]["name"]] = node["status"]["nodeInfo"]["kubeletVersion"]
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


def read_until(apply: Popen[str], line: str) -> str:
    """Read the program's output up to this line. The program goes on."""
    assert apply.stderr is not None
    output = ""
    for printed in apply.stderr:
        sys.stdout.write(printed)
        output += printed
        if line in printed:
            return output
    pytest.fail(f"it ended without {line!r}:\n{output}")


def read_to_end(apply: Popen[str], code: int) -> str:
    """Read the program's remaining output, and check its exit code."""
    assert apply.stderr is not None
    output = apply.stderr.read()
    sys.stdout.write(output)
    assert apply.wait(60) == code, output
    return output


def unevictable_pod(lab: Lab) -> AbstractContextManager[None]:
    """Run a pod on w2 that cannot be evicted."""
    return faults.immovable_workload(lab, "w2")


def test_a_blocking_budget_is_reported_and_its_node_stays_unchanged(
    lab: Lab, operator: Operator, tmp_path: Path
) -> None:
    with unevictable_pod(lab):
        foretold = operator.run("check", "--to", TO, *WAIVER, code=4).stdout
        budget = f"PDB default/{faults.STUCK} (maxUnavailable: 0)"
        assert lines_with(foretold, budget, "never", "w2", f"default/{faults.STUCK}-"), foretold
        plan = operator.plan(
            tmp_path / "p.yaml", *WAIVER, *BUDGETS, "--drain-timeout", "45", "--on-drain-timeout", "skip-node"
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


def test_a_tolerated_failure_is_reported_at_the_end(lab: Lab, operator: Operator, tmp_path: Path) -> None:
    """The run goes on with w3, although w2 has failed."""
    with unevictable_pod(lab):
        plan = operator.plan(tmp_path / "p.yaml", *WAIVER, *BUDGETS, "--drain-timeout", "30", "--max-failures", "1")
        stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
        assert lines_with(stopped, "1 of 3", "failed", "2 are done"), stopped
        assert f"default/{faults.STUCK}-" in stopped.rpartition("targets of workers failed")[2]
        assert kubelets(lab) == {"w1": TO, "w2": FROM, "w3": TO}


def test_a_canary_run_goes_on_while_workers_join_and_leave(lab: Lab, operator: Operator, tmp_path: Path) -> None:
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, *CANARY, "--soak", "30")
    with ExitStack() as meanwhile:
        with operator.start("apply", str(plan), "--yes") as apply:
            read_until(apply, "canary is done; soaking for 30 s")
            began = time.monotonic()
            meanwhile.enter_context(faults.powered_off(lab, "w2"))
            meanwhile.enter_context(joined(lab, "w9", like="w3"))
            lab.api.must("DELETE", f"{NODES}/w2")
            assert lines_with(read_to_end(apply, 8), "pauses", f"{TO}/canary")
        assert time.monotonic() - began > 25
        assert kubelets(lab) == {"w1": TO, "w3": FROM}
        finished = operator.run("apply", str(plan), "--yes").stderr
        assert kubelets(lab) == {"w1": TO, "w3": TO}
    assert lines_with(finished, "w2", "left", "skipped"), finished
    assert lines_with(finished, "w9", "not in the plan"), finished
    assert lines_with(finished, "not upgraded", f"w9 ({FROM})"), finished


@contextmanager
def joined(lab: Lab, name: str, like: str) -> Iterator[None]:
    """Add another worker, which only exists in the API."""
    info = lab.api.get(f"{NODES}/{like}")["status"]["nodeInfo"]
    addresses = [{"type": "InternalIP", "address": "10.99.0.99"}, {"type": "Hostname", "address": name}]
    lab.api.must("POST", NODES, {"metadata": {"name": name}, "status": {"addresses": addresses, "nodeInfo": info}})
    try:
        yield
    finally:
        lab.api.must("DELETE", f"{NODES}/{name}")


def test_no_worker_starts_outside_the_maintenance_window(lab: Lab, operator: Operator, tmp_path: Path) -> None:
    now = datetime.now(UTC)
    later, end = (f"{now + timedelta(hours=hours):%H:%M}" for hours in (6, 8))
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, "--window", f"{later}-{end} UTC")
    closed = operator.run("apply", str(plan), "--yes", code=8).stderr
    assert lines_with(closed, f"{later}-{end} UTC", "opens"), closed
    assert kubelets(lab) == dict.fromkeys(WORKERS, FROM)
    assert all(untouched(lab, name) for name in WORKERS)
    operator.run("abort")
    begin = f"{now - timedelta(hours=1):%H:%M}"
    plan = operator.plan(tmp_path / "open.yaml", *WAIVER, "--window", f"{begin}-{end} UTC")
    operator.run("apply", str(plan), "--yes", "--only", "w1", code=8)
    assert kubelets(lab) == {"w1": TO, "w2": FROM, "w3": FROM}


def test_a_worker_that_fails_during_the_run_counts_as_unavailable(lab: Lab, operator: Operator, tmp_path: Path) -> None:
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER, *CANARY)
    operator.run("apply", str(plan), "--yes", code=8)
    with faults.powered_off(lab, "w3"):
        until("w3 not to be Ready", 180, lambda: "w3 is Ready still" if "w3" in kubelets(lab) else "")
        with operator.start("apply", str(plan), "--yes") as apply:
            output = read_until(apply, "not starting more workers of pool workers")
            assert lines_with(output, "(w3)", "maxUnavailable"), output
            apply.send_signal(signal.SIGINT)
            read_to_end(apply, 8)
        assert untouched(lab, "w2")
    lab.wait_ready()
    operator.run("apply", str(plan), "--yes")
    assert kubelets(lab) == dict.fromkeys(WORKERS, TO)
