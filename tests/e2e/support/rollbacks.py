"""Rollbacks that are tested with one control plane and with three."""

import sys

import yaml

from tests.e2e.support.cluster_state import assert_restored, state
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import faults
from tests.support.output import lines_with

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


def authority(lab):
    return lab.run("cp1", "cat /etc/kubernetes/pki/ca.crt").out


def lasting(plan):
    """The plan without the results of its checks: some are about the last minute."""
    document = yaml.safe_load(plan.read_text())
    del document["preflight"]
    return document


def await_line(client, *names):
    """Print the client's output up to the first line with these names. Fails if the client exits before that."""
    for line in client.stderr:
        sys.stdout.write(line)
        if lines_with(line, *names):
            return
    raise AssertionError(f"the client exited with code {client.wait()} before it printed {names}")


def kill_kubeadm(lab, client, node):
    """Wait until kubeadm upgrades the node, and kill it. Single phases run before that, and change nothing.

    The client must have `--verbose`.
    """
    await_line(client, f" {node} ", "drain-node: done")
    kill = "pkill -KILL -f '^kubeadm upgrade (node|apply v[0-9.]+)( --|$)'"
    lab.run(node, f"until {kill}; do sleep 0.1; done", limit=1800)


def interrupt(lab, client, stage):
    """Kill the client in this stage, while an action is at work on the stage's first node."""
    name, targets = stage["stage"], stage["targets"]
    await_line(client, f"/{name}: ")
    node = targets[0] if isinstance(targets, list) else "w1"
    if AT_WORK[name]:
        at_work = f"pgrep -f '^/bin/sh /var/lib/upgrade-cp/[^ ]*/actions/{AT_WORK[name]}.sh'"
        lab.run(node, f"until {at_work}; do sleep 0.02; done >/dev/null", limit=300)
    client.kill()
    client.communicate()
    if name == POWER_CUT:
        faults.reboot(lab, node)


def roll_back_with_interruptions(lab, directory):
    """Upgrade the cluster. Then another operator rolls it back, whose client is killed in each stage."""
    for path, bodies in OLD_OBJECTS.items():
        for body in bodies:
            lab.api.must("POST", path, body)
    upgrader = Operator(lab, directory / "upgrader")
    plan, before = upgrader.plan(directory / "p.yaml", *WAIVER), state(lab)
    upgrader.run("apply", str(plan), "--yes")

    operator = Operator(lab, directory / "state")
    since = {"metadata": {"name": "since"}, "data": {"written": "after the upgrade"}}
    lab.api.must("POST", "/api/v1/namespaces/default/configmaps", since)
    kind, _, group = NEW_KIND.partition(".")
    objects = f"/apis/{group}/v1/{kind}"
    lab.api.must("POST", objects, {"metadata": {"name": "ours"}, "spec": {"trustBundle": authority(lab)}})
    rollback = directory / "rollback.yaml"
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
    assert_restored(lab, before)
    assert lab.api.get("/api/v1/namespaces/default/configmaps/since")["data"] == since["data"]
    assert lasting(operator.plan(directory / "again.yaml", *WAIVER)) == lasting(plan)


def roll_back_a_failed_upgrade(lab, directory):
    """Kill kubeadm during an upgrade, abort the run, and roll the cluster back."""
    operator = Operator(lab, directory / "state")
    before = state(lab)
    plan = operator.plan(directory / "p.yaml", *WAIVER)
    client = operator.start("apply", str(plan), "--yes", "--verbose")
    # the second of three, or the only one
    kill_kubeadm(lab, client, f"cp{lab.spec.control_planes // 2 + 1}")
    assert lines_with(operator.end(client, code=5).stderr, "kubeadm upgrade", "137")
    operator.run("abort")
    rollback = directory / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    operator.run("apply", str(rollback), "--yes")
    assert_restored(lab, before)
    assert lasting(operator.plan(directory / "again.yaml", *WAIVER)) == lasting(plan)
