"""Rolls back a real upgrade. Only objects that users have created since are different afterwards."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from tests.e2e.cluster_state import assert_restored, state
from tests.e2e.figures import availability
from tests.e2e.operator import FROM, TO, WAIVER, Operator, edit
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.full

UPGRADED = "upgraded"
# stage of a rollback → the action that is at work when the client is killed; none where it waits for the cluster
AT_WORK = {
    "prepare": "apt-fetch-packages",
    "prepare-etcd": "pull-images",
    "backup": "backup-etcd",
    "trial": "try-control-plane",
    "configuration": "restore-objects",
    "restored-add-ons": "",
    "workers": "replace-kubelet",
    "last-trial": "try-control-plane",
    "etcd-downgrade": "allow-etcd-downgrade",
    "control-planes": "restore-control-plane",
    "etcd-members": "restore-control-plane",
    "add-ons": "",
}
POWER_CUT = "control-planes"
# number of control planes → a released plan for as many
PLANS = Path(__file__).parents[1] / "data/released/56b25c7/plans"
RELEASED = {3: PLANS / "way-back.yaml", 1: PLANS / "way-back-of-one.yaml"}
# a kind that TO serves and FROM does not
NEW_KIND = "clustertrustbundles.certificates.k8s.io"


def stateful_set(name, strategy):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "it", "image": "it"}]}}
    spec = {"replicas": 0, "serviceName": name, "selector": {"matchLabels": {"app": name}}, "template": template}
    return {"metadata": {"name": name}, "spec": {**spec, "updateStrategy": {"type": strategy}}}


# by path: objects from before the upgrade that newer versions show with more defaults, and a webhook nobody answers
OLD_OBJECTS = {
    "/apis/storage.k8s.io/v1/csidrivers": [{"metadata": {"name": "disks.example.org"}, "spec": {}}],
    "/apis/apps/v1/namespaces/default/statefulsets": [
        stateful_set("a", "RollingUpdate"),
        stateful_set("b", "OnDelete"),
    ],
    "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations": [
        {
            "metadata": {"name": "nobody"},
            "webhooks": [
                {
                    "name": "nobody.example.org",
                    "clientConfig": {"url": "https://127.0.0.1:1"},
                    "rules": [
                        {"apiGroups": ["a.org"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["*"]}
                    ],
                    "sideEffects": "None",
                    "admissionReviewVersions": ["v1"],
                }
            ],
        }
    ],
}


@pytest.fixture(scope="module", params=(3, 1), ids="{} control planes".format)
def lab(request):
    versions = {"version": Version.parse(FROM), "also": (Version.parse(TO),)}
    size = {"control_planes": request.param, "workers": 1, "load_balancer": request.param > 1}
    cluster = Lab(Spec(**versions, **size))
    with cluster.hold("a rollback"):
        cluster.up()
        yield cluster
        cluster.down()


@dataclass(frozen=True)
class Upgrade:
    """An upgrade that was done. The lab has a snapshot from its end."""

    plan: Path
    before: str
    """the cluster's state before it"""


@pytest.fixture(scope="module")
def upgrade(lab, tmp_path_factory):
    folder = tmp_path_factory.mktemp("upgrade")
    operator = Operator(lab, folder / "state")
    for path, objects in OLD_OBJECTS.items():
        for body in objects:
            lab.api.must("POST", path, body)
    done = Upgrade(operator.plan(folder / "p.yaml", *WAIVER), state(lab))
    operator.run("apply", str(done.plan), "--yes")
    lab.snapshot(UPGRADED)
    return done


def authority(lab):
    return lab.run("cp1", "cat /etc/kubernetes/pki/ca.crt").out


def lasting(plan):
    """The plan without the results of its checks: some are about the last minute."""
    document = yaml.safe_load(plan.read_text())
    del document["preflight"]
    return document


def kill_kubeadm(lab, node):
    """Wait until kubeadm upgrades the node, and kill it. Single phases run before that, and change nothing."""
    kill = "pkill -KILL -f '^kubeadm upgrade (node|apply v[0-9.]+)( --|$)'"
    until(f"kubeadm on {node}", 900, lambda: "" if lab.run(node, kill, check=False).code == 0 else "it does not run")


def roll_back(operator, file):
    """Write a plan for the rollback, apply it, and measure how often the API did not answer."""
    file.write_text(operator.run("rollback", *WAIVER).stdout)
    with operator.lab.probe() as probe:
        operator.run("apply", str(file), "--yes")
    availability(f"rollback-{operator.lab.spec.control_planes}", probe)


def as_released(plan):
    """Put the steps of a released plan into the plan, with what the release added where cgroup v1 is waived."""
    plan["hops"] = yaml.safe_load(RELEASED[len(plan["controlPlanes"])].read_text())["hops"]
    del plan["replacedObjects"]  # it knew of none
    for stage in plan["hops"][0]["stages"]:
        for step in stage["steps"]:
            if step["do"] == "kubeadm-node":
                step["with"]["ignorePreflightErrors"] = ["SystemVerification"]


def interrupt(lab, client, stage):
    """Kill the client in this stage, while an action is at work on the stage's first node."""
    name, targets = stage["stage"], stage["targets"]
    assert any(f"/{name}: " in line for line in client.stderr), f"{name} did not begin"
    node = targets[0] if isinstance(targets, list) else "w1"
    if AT_WORK[name]:
        at_work = f"pgrep -f '^/bin/sh /var/lib/upgrade-cp/[^ ]*/actions/{AT_WORK[name]}.sh'"
        lab.run(node, f"until {at_work}; do sleep 0.02; done >/dev/null", limit=300)
    client.kill()
    client.communicate()
    if name == POWER_CUT:
        faults.reboot(lab, node)


def test_a_rollback_that_is_interrupted_in_each_stage_can_be_finished(lab, upgrade, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    since = {"metadata": {"name": "since"}, "data": {"written": "after the upgrade"}}
    lab.api.must("POST", "/api/v1/namespaces/default/configmaps", since)
    kind, _, group = NEW_KIND.partition(".")
    objects = f"/apis/{group}/v1/{kind}"
    lab.api.must("POST", objects, {"metadata": {"name": "ours"}, "spec": {"trustBundle": authority(lab)}})
    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    stages = yaml.safe_load(rollback.read_text())["hops"][0]["stages"]
    by_way_of_a_patch = {"prepare-etcd", "etcd-members"} if lab.spec.control_planes == 1 else set()
    assert [stage["stage"] for stage in stages] == [name for name in AT_WORK if name not in by_way_of_a_patch]

    for stage in stages:
        if stage["stage"] == "configuration":
            refused = operator.run("apply", str(rollback), "--yes", code=5)
            assert f"would not keep: {NEW_KIND}: ours" in refused.stderr
            lab.api.must("DELETE", f"{objects}/ours")
        interrupt(lab, operator.start("apply", str(rollback), "--yes"), stage)
    operator.run("apply", str(rollback), "--yes")
    assert_restored(lab, upgrade.before)
    assert lab.api.get("/api/v1/namespaces/default/configmaps/since")["data"] == since["data"]
    assert lasting(operator.plan(tmp_path / "again.yaml", *WAIVER)) == lasting(upgrade.plan)


def test_a_released_plan_rolls_back(lab, upgrade, tmp_path):
    """It replaces kubelets before static pods. Today's do so only where a kubelet may meet an older API server."""
    lab.restore(UPGRADED)
    operator = Operator(lab, tmp_path / "state")
    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    edit(rollback, as_released)
    assert "do: restore-manifests" in rollback.read_text()
    operator.run("apply", str(rollback), "--yes")
    assert_restored(lab, upgrade.before)
    assert lasting(operator.plan(tmp_path / "again.yaml", *WAIVER)) == lasting(upgrade.plan)


def test_an_upgrade_that_failed_can_be_rolled_back(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    before = state(lab)
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    client = operator.start("apply", str(plan), "--yes")
    # the second of three, or the only one
    kill_kubeadm(lab, f"cp{lab.spec.control_planes // 2 + 1}")
    assert lines_with(client.communicate()[1], "kubeadm upgrade", "137")
    operator.run("abort")
    roll_back(operator, tmp_path / "rollback.yaml")
    assert_restored(lab, before)
    assert lasting(operator.plan(tmp_path / "again.yaml", *WAIVER)) == lasting(plan)
