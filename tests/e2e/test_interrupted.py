"""Interrupted upgrades of 3 control planes and a worker, which are repaired, finished by hand or planned again."""

import fcntl
import re
from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_upgrade import PACKAGE, REPLACE, assert_upgraded, in_restart
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab import faults
from tests.lab.api import MERGE
from tests.lab.lab import Lab
from tests.traces.trace import keep, load

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "An upgrade finishes after a killed dpkg, a power cut, and a node that was upgraded by hand.",
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
}

FRESH = "fresh"
KUBEONE = "kubeone.io/upgrade-in-progress"
# Kills dpkg as soon as it unpacks or configures the kubelet. The second loop takes most of a core, so it starts late.
KILL_DPKG = """
cat >/run/kill-dpkg <<'END'
until grep -qs '^action replace-kubelet' /var/lib/upgrade-cp/units/*/start; do sleep 0.5; done
until pgrep -f 'apt-get .*kubelet=' >/dev/null && pkill -KILL -f '^/usr/bin/dpkg .*--(unpack|configure)'; do
    sleep 0.02
done
END
systemd-run --quiet --collect /bin/sh /run/kill-dpkg
"""
FIRST, OTHERS = "first-control-plane", "other-control-planes"


@pytest.fixture(scope="module")
def cluster():
    with new_cluster("interrupted upgrades", 3, 1) as lab:
        lab.snapshot(FRESH)
        lab.wait_settled()
        yield lab


def test_apply_repairs_a_power_failure_during_kubeadm_and_a_killed_dpkg(cluster: Lab, tmp_path: Path) -> None:
    """After a power failure kubeadm runs again.

    When dpkg is killed while it installs the kubelet, the step fails. The next apply repairs dpkg's state.
    """
    traces = tmp_path / "traces.jsonl"
    operator = Operator(cluster, tmp_path / "state", traces=traces)
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    cluster.run("w1", KILL_DPKG)
    apply = operator.start("apply", str(plan), "--yes", "--verbose")
    # nothing reads the verbose output until after the reboot, and a full pipe would block apply
    assert apply.stderr
    fcntl.fcntl(apply.stderr, fcntl.F_SETPIPE_SZ, 1 << 20)
    in_restart(cluster, apply, "cp2")
    faults.reboot(cluster, "cp2")

    output = operator.end(apply, 5).stderr
    assert re.search(r"cp2 .*interrupted by a reboot of the node", output)
    assert f"{TO}/workers/w1/install-kubelet" in output
    evidence = re.search(r"diagnostics from w1 \(logs, containers, disk usage\): (\S+)", output)
    assert evidence
    assert "dpkg" in Path(evidence[1]).read_text()
    status = operator.run("status").stdout
    assert re.search(r"node   w1 .*apt-install-kubelet: exited [1-9]", status)
    operator.run("apply", str(plan), "--yes")
    assert_upgraded(cluster)
    ends = [(trace.node, trace.action, trace.exit_code) for trace in load(traces)]
    assert ("cp2", REPLACE, None) in ends
    assert ("cp2", REPLACE, 0) in ends
    keep(traces, "reboot-and-killed-dpkg")


def test_a_new_plan_finishes_an_upgrade_that_was_continued_by_hand(cluster: Lab, tmp_path: Path) -> None:
    """After cp1 the run is stopped, and somebody upgrades cp2 with the documented commands. The plan names the drift
    and is refused, and a new plan is aborted after the control planes. A third one finishes the upgrade.

    Meanwhile KubeOne's label marks the upgrade of somebody else.
    """
    cluster.restore(FRESH)
    cluster.wait_settled()
    operator = Operator(cluster, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    operator.run("apply", str(plan), "--yes", "--pause-after", FIRST, code=8)
    switch = "sed -i 's#/v1.36/#/v1.37/#' /etc/apt/sources.list.d/kubernetes.list && apt-get -q update"
    install = f"apt-get -q install -y --allow-change-held-packages kubeadm={PACKAGE} && apt-mark hold kubeadm"
    by_hand = "kubeadm upgrade node --ignore-preflight-errors=SystemVerification"
    cluster.run("cp2", f"{switch} && {install} && {by_hand}", limit=900)
    refused = operator.run("apply", str(plan), "--yes", code=3).stderr
    assert "controlPlanes[cp2].repository: was v1.36, is v1.37" in refused
    assert f"controlPlanes[cp2].versions.apiserver: was {FROM}, is {TO}" in refused
    operator.run("abort")
    cluster.api.must("PATCH", "/api/v1/nodes/cp3", {"metadata": {"labels": {KUBEONE: ""}}}, MERGE)
    blocked = operator.run("plan", "--to", TO, *WAIVER, code=4).stderr
    assert "cp3" in blocked
    assert "KubeOne" in blocked
    cluster.api.must("PATCH", "/api/v1/nodes/cp3", {"metadata": {"labels": {KUBEONE: None}}}, MERGE)
    second = operator.plan(tmp_path / "second.yaml", *WAIVER)
    output = operator.run("apply", str(second), "--yes", "--pause-after", OTHERS, code=8).stderr
    assert f"stopped after {TO}/{OTHERS}" in output
    operator.run("abort")
    last = operator.plan(tmp_path / "last.yaml", *WAIVER)
    operator.run("apply", str(last), "--yes")
    assert_upgraded(cluster)
