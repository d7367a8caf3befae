"""Checks that a single control plane node and its clients do not suffer from what a test does."""

import json
import secrets
from contextlib import contextmanager

from tests.e2e.support.deployments import create_deployment
from tests.e2e.support.figures import figure, show
from tests.lab.in_cluster_probe import ACCOUNTS, CONFIG_MAPS, probing_in_cluster
from tests.lab.until import until

COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "/usr/bin/kubelet")
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"


@contextmanager
def leader_elected_pod(lab):
    """Run a second kube-scheduler on a worker. No pod uses it. Like most operators, it exits if it loses its Lease.

    Yields the start of its command line.
    """
    name = f"operator-{secrets.token_hex(3)}"
    settings = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "leaderElection": {"resourceName": name, "resourceNamespace": "default"},
        "profiles": [{"schedulerName": name}],
    }
    objects = {
        ACCOUNTS: {},
        "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings": {
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": "default"}],
        },
        CONFIG_MAPS: {"data": {name: json.dumps(settings)}},
    }
    for path, fields in objects.items():
        lab.api.must("POST", path, {"metadata": {"name": name}, **fields})
    command = ["kube-scheduler", f"--config=/settings/{name}"]
    container = {
        "name": "operator",
        "image": f"registry.k8s.io/kube-scheduler:{lab.spec.version}",
        "command": [*command, "--secure-port=0"],
        "volumeMounts": [{"name": "settings", "mountPath": "/settings"}],
    }
    pod = {"serviceAccountName": name, "volumes": [{"name": "settings", "configMap": {"name": name}}]}
    create_deployment(lab, name, 1, container=container, pod=pod)
    try:
        until("the operator's Lease", 180, lambda: "" if lab.api.get(f"{LEASES}/{name}") else "none", every=0.5)
        yield " ".join(command)
    finally:
        for path in ("/apis/apps/v1/namespaces/default/deployments", *objects):
            lab.api.must("DELETE", f"{path}/{name}")


def process_ids(lab, node, commands):
    """The oldest process of each command, or an empty string. A trial's own processes are younger."""
    script = "\n".join(f"echo $(pgrep -of '^{command} ')" for command in commands)
    return dict(zip(commands, lab.run(node, script).out.splitlines(), strict=True))


@contextmanager
def unharmed(lab, case):
    """Fail if a request from a pod fails within this context, or if a live component or an operator exits."""
    with leader_elected_pod(lab) as operator:

        def processes():
            return process_ids(lab, "cp1", COMPONENTS) | process_ids(lab, "w1", [operator])

        before = processes()
        assert all(before.values()), before
        with probing_in_cluster(lab) as probe:
            yield
        restarted = [name for name, pid in processes().items() if pid != before[name]]
        writes, reads = probe.availability("write"), probe.availability("read")
        show(f"{case}: writes: {writes}; reads: {reads}; restarted: {restarted}")
    figure(f"{case}: failed writes from a pod", len(writes.failures), f"of {writes.requests}", "0")
    figure(f"{case}: slowest write", writes.slowest, "s", "reported")
    assert writes.requests
    assert (writes.failures, reads.failures, restarted) == ([], [], [])
