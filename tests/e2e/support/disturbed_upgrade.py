"""Upgrades a cluster with several disturbances, and records what happens."""

import asyncio
import re
import signal
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import Popen

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.state.directory import DirectoryState
from tests.e2e.support import plain_comparison
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import TO, WAIVER, Operator, edit, stage
from tests.effects import recording
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.probe import LIGHT, Report
from tests.lab.until import until

HELD = "apt-mark showhold"
INSTALLED = "dpkg-query -W -f '${Package} ${Version}\\n'"
# of TO
ETCD, PACKAGE = "3.7.0-0", f"{TO[1:]}-1.1"
CUT_SECONDS = 30
REPLACE = "replace-control-plane"
REPLACING = f"pgrep -af '^/bin/sh /var/lib/upgrade-cp/[^ ]*/actions/{REPLACE}.sh'"
# only for a run that hangs: a slow machine needs five minutes to reach the first restart
LIMIT = 1800
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
NEVER_READY = "never-ready"


@dataclass
class UpgradeRecord:
    """Output and states recorded before, during and after the upgrade."""

    operator: Operator
    """started the run"""
    successor: Operator
    """another operator with another state folder, who finished the run"""
    plan: Path
    before: dict[str, dict[str, str]] = field(default_factory=dict)
    killed_while: str = ""
    status: str = ""
    """output of `status` while the control plane of cp1 was being replaced without a client"""
    cut_while: str = ""
    paused: str = ""
    past: JournalState = field(default_factory=JournalState)
    """the first operator's journal when the run was paused"""
    refused: str = ""
    finished: str = ""
    reports: list[Report] = field(default_factory=list)
    first_view: plain_comparison.View = field(default_factory=plain_comparison.View)
    last_view: plain_comparison.View = field(default_factory=plain_comparison.View)


def packages(lab: Lab, node: str) -> dict[str, str]:
    held = lab.run(node, HELD).out.split()
    installed = dict(line.split() for line in lab.run(node, INSTALLED).out.splitlines())
    return {**installed, "held": " ".join(sorted(held))}


def assert_upgraded(lab: Lab, *, installed_bundle: bool = False) -> None:
    """Check that every node is at TO, and that nothing is left of a run."""
    assert kubelet_versions(lab) == {node.name: TO for node in lab.nodes}
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    images = {pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods}
    assert images == {TO, ETCD}
    assert {packages(lab, node.name)["kubelet"] for node in lab.nodes} == {PACKAGE}
    assert_kubelets_run_from_their_files(lab)
    assert_clean(lab, installed_bundle=installed_bundle)


def assert_kubelets_run_from_their_files(lab: Lab) -> None:
    """needrestart would restart a kubelet whose file was deleted or replaced."""
    for node in lab.nodes:
        running = lab.run(node.name, "readlink /proc/$(systemctl show kubelet --property=MainPID --value)/exe").out
        assert running.strip().endswith("/kubelet"), f"{node.name}: {running}"
        assert ".upgrade-cp" not in running, f"{node.name}: {running}"


def assert_clean(lab: Lab, *, installed_bundle: bool = False) -> None:
    """Check that no cordon, mark or file of a run is left. A bundle that an administrator has installed stays."""
    for found in lab.api.get("/api/v1/nodes")["items"]:
        assert not found["spec"].get("unschedulable"), found["spec"]
        # not the managers' names: a rollback to v1.33 restores kubeadm's annotation of the runtime socket
        fields = [one["fieldsV1"] for one in found["metadata"].pop("managedFields")]
        assert "upgrade-cp" not in str((found["metadata"], fields)), (found["metadata"], fields)
    for node in lab.nodes:
        left = lab.run(node.name, "ls -d /var/lib/upgrade-cp* /var/lib/upgrade-cp/* 2>/dev/null || true").out.split()
        bundle = ["/var/lib/upgrade-cp", f"/var/lib/upgrade-cp/{Bundle.lasting().name}"] if installed_bundle else []
        assert left == bundle, f"{node.name}: {left}"


def in_restart(lab: Lab, apply: Popen[str], node: str) -> None:
    """Wait until the control plane of the node is being replaced."""

    def missing() -> str:
        assert apply.poll() is None, apply.communicate()[1]
        # the node looks: a login for each look would take half a processor
        looks = f"for _ in $(seq 50); do {REPLACING} && break; sleep 0.2; done"
        return "" if lab.run(node, looks).out else f"{node} is not being replaced"

    until(f"{REPLACE} on {node}", LIMIT, missing)


def kill_in_restart(lab: Lab, apply: Popen[str], node: str = "cp1") -> str:
    """Kill the client while the control plane of the node is being replaced. Returns the processes that go on there."""
    in_restart(lab, apply, node)
    apply.send_signal(signal.SIGKILL)
    apply.communicate()
    return in_restart_now(lab, node)


def in_restart_now(lab: Lab, node: str) -> str:
    """Processes that replace the control plane of the node. Others have that file's name among their arguments, too."""
    return lab.run(node, f"{REPLACING} || true").out.strip()


def past(operator: Operator) -> JournalState:
    """The journal of the operator's unfinished run."""
    (known,) = asyncio.run(DirectoryState(operator.state / "upgrade-cp").unfinished())
    return JournalState.of(known.entries)


def holder(message: str) -> str:
    """The id of the run that a refused apply has named."""
    match = re.search(r"--take-over ([0-9a-f]{8})", message)
    assert match, message
    return match[1]


def _create_never_ready(lab: Lab) -> None:
    """Its pod is never scheduled, so it costs nothing and no drain meets it."""
    labels = {"app": NEVER_READY}
    pod = {"containers": [{"name": "app", "image": "busybox:lab"}], "schedulingGates": [{"name": "example.org/never"}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    lab.api.must("POST", DEPLOYMENTS, {"metadata": {"name": NEVER_READY}, "spec": spec})


def upgrade(lab: Lab, folder: Path) -> UpgradeRecord:
    """Plan an upgrade and apply it with disturbances.

    The client is killed while the control plane of cp1 is being replaced, and ssh is lost while that of cp2 is. The run
    pauses after the control planes. Somebody creates a Deployment that never becomes Ready. Then another operator
    finishes the run.
    """
    operator, successor = Operator(lab, folder / "state"), Operator(lab, folder / "successor")
    plan = operator.plan(folder / "p.yaml", *WAIVER)
    edit(plan, lambda document: stage(document, "other-control-planes").update(after={"pause": True}))
    for node in ("cp1", "w1"):
        recording.keep(lab, f"show-{node}.txt", operator.run("show", str(plan), "--node", node).stdout)
    record = UpgradeRecord(
        operator, successor, plan, before={node.name: packages(lab, node.name) for node in lab.nodes}
    )
    record.first_view = plain_comparison.get(lab.place.kubectl, lab.kubeconfig)
    with lab.probe(LIGHT) as probe:
        record.killed_while = kill_in_restart(lab, operator.start("apply", str(plan), "--yes"))
        record.status = successor.run("status").stdout
        apply = operator.start("apply", str(plan), "--yes", "--verbose")
        in_restart(lab, apply, "cp2")
        with faults.ssh_cut(lab, "cp2"):
            record.cut_while = time.strftime("%H:%M:%S")
            threading.Event().wait(CUT_SECONDS)  # the duration of the fault
        _, record.paused = apply.communicate(timeout=3000)
        assert apply.returncode == 8, record.paused
        record.reports = [probe.read, probe.write]
    record.past = past(operator)
    record.refused = successor.run("apply", str(plan), "--yes", code=7).stderr
    _create_never_ready(lab)
    record.finished = successor.run("apply", str(plan), "--yes", "--take-over", holder(record.refused)).stderr
    record.last_view = plain_comparison.get(lab.place.kubectl, lab.kubeconfig)
    lab.api.must("DELETE", f"{DEPLOYMENTS}/{NEVER_READY}")
    return record
