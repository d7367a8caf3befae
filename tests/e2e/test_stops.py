"""Runs that must stop and say why, on one cluster of 1 control plane and 1 worker. The tests depend on their order."""

import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest

from bench.upgrade import workload
from kubectl_upgrade.model.names import LOCK_PATH
from tests.e2e.support.applications import every_second
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.deployments import await_available, create_deployment
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import Operator, edit
from tests.lab import authority, guard
from tests.lab.api import MERGE
from tests.lab.hardened import WEBHOOK
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with
from tests.support.webhooks import patch_commands

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A run stops and names the cause for a broken CNI, a stuck rollout, and a required webhook on the only worker."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
}

OLD, NEW = "v1.33.4", "v1.34.3"
BRIDGE = "/usr/lib/cni/bridge"
DEFAULT = "/api/v1/namespaces/default"
STRATEGIC = "application/strategic-merge-patch+json"
READINESS_GATE = "example.com/serves"
POLICY = "policy.lab.example"
# where the webhook's script and certificate are, on w1 and in its pod
POLICY_FILES = "/var/lib/policy"
SHOWN_LINES = 15


@pytest.fixture(scope="module")
def lab():
    versions = {"version": Version.parse(OLD), "also": (Version.parse(NEW),)}
    with new_cluster("runs that stop", 1, 1, source=OWN_SOURCES, **versions) as cluster:
        yield cluster


@pytest.fixture
def operator(lab, tmp_path):
    lab.wait_settled()
    return Operator(lab, tmp_path / "state")


def run(operator, *words, code=0):
    """Returns what the command printed on stderr, and repeats its end."""
    said = operator.run(*words, code=code).stderr
    end = "\n".join(said.splitlines()[-SHOWN_LINES:])
    sys.stdout.write(f"--- the last lines of {words[0]}, which exited with {code}:\n{end}\n---\n")
    return said


def kubectl(lab, *words):
    argv = [lab.place.kubectl, "--kubeconfig", lab.kubeconfig, *words]
    return subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)


def is_cordoned(lab, name):
    return bool(lab.api.get(f"/api/v1/nodes/{name}")["spec"].get("unschedulable"))


def is_locked(lab):
    return lab.api.ask("GET", LOCK_PATH)[0] != 404


def pods(lab, app):
    return [pod["metadata"]["name"] for pod in lab.api.get(f"{DEFAULT}/pods?labelSelector=app%3D{app}")["items"]]


def await_pods(lab, app, count):
    until(f"{count} pods of {app}", workload.LIMIT, lambda: "" if len(pods(lab, app)) == count else "another number")


def test_a_cni_that_is_already_broken_stops_the_run_before_its_first_change(lab, operator, tmp_path):
    create_deployment(lab, "blog", 1, container={"name": "blog"})
    await_available(lab, "blog")
    lab.run("w1", f"mv {BRIDGE} {BRIDGE}.off")
    try:
        plan = operator.plan(tmp_path / "p.yaml")
        stopped = run(operator, "apply", str(plan), "--yes", code=4)
    finally:
        lab.run("w1", f"mv {BRIDGE}.off {BRIDGE}")
    if is_locked(lab):
        run(operator, "abort")
    error = stopped.partition("error: ")[2]
    assert "w1" in error
    assert 'failed to find plugin "bridge"' in error
    assert lab.api.get("/version")["gitVersion"] == OLD
    assert kubelet_versions(lab) == {"cp1": OLD, "w1": OLD}
    assert not is_cordoned(lab, "cp1")
    assert not is_cordoned(lab, "w1")


def set_readiness_gate(lab, names, status):
    for name in names:
        patch = {"status": {"conditions": [{"type": READINESS_GATE, "status": status}]}}
        lab.api.must("PATCH", f"{DEFAULT}/pods/{name}/status", patch, STRATEGIC)


def deploy_stuck_rollout(lab):
    """Returns the two pods that serve. A third one belongs to a release that never becomes Ready."""
    path = f"{workload.DEPLOYMENTS}/shop"
    gated = {"readinessGates": [{"conditionType": READINESS_GATE}]}
    create_deployment(lab, "shop", 2, container={"name": "shop"}, pod=gated)
    await_pods(lab, "shop", 2)
    serving = pods(lab, "shop")
    set_readiness_gate(lab, serving, "True")
    await_available(lab, "shop")
    release = {"progressDeadlineSeconds": 10, "template": {"metadata": {"annotations": {"release": "2"}}}}
    lab.api.must("PATCH", path, {"spec": release}, MERGE)
    await_pods(lab, "shop", 3)

    def progressing():
        reasons = [one["reason"] for one in lab.api.get(path)["status"]["conditions"]]
        return "" if "ProgressDeadlineExceeded" in reasons else str(reasons)

    until("the rollout to stall", workload.LIMIT, progressing)
    return serving


def test_a_stuck_rollout_does_not_excuse_the_loss_of_the_pods_that_served(lab, operator, tmp_path):
    serving, broken = deploy_stuck_rollout(lab), []

    def break_with_the_new_api_server():
        if not broken and lab.api.get("/version")["gitVersion"] == NEW:
            set_readiness_gate(lab, serving, "False")
            broken.append(True)

    plan = edit(operator.plan(tmp_path / "p.yaml"), lambda document: document.update(recoveryLimitSeconds=120))
    try:
        with every_second(break_with_the_new_api_server):
            stopped = run(operator, "apply", str(plan), "--yes", code=5)
        assert broken
        assert "default/shop" in stopped.partition("error: ")[2]
        assert kubelet_versions(lab)["w1"] == OLD
        set_readiness_gate(lab, serving, "True")
        await_available(lab, "shop")
    finally:
        if is_locked(lab):
            run(operator, "abort")
        # nothing would set the readiness gate of a replacement
        lab.api.must("DELETE", f"{workload.DEPLOYMENTS}/shop")
        await_pods(lab, "shop", 0)


def deploy_webhook_for_nodes(lab):
    """The lab has no image with Python, so the pod runs the node's."""
    pair = authority.pair(lab.place, "policy.default.svc")
    script = [f"mkdir -p {POLICY_FILES}"]
    for name, file in (("guard.py", Path(guard.__file__)), ("pair.pem", pair)):
        script.append(f"cat >{POLICY_FILES}/{name} <<'END-OF-FILE'\n{file.read_text()}END-OF-FILE")
    lab.run("w1", "\n".join(script))
    mounts = {"usr": "/usr", "lib": "/lib", "lib64": "/lib64", "files": POLICY_FILES}
    container = {
        "command": ["/usr/bin/python3", "-u", f"{POLICY_FILES}/guard.py", "$(POD_IP)", f"{POLICY_FILES}/pair.pem"],
        "env": [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}],
        "volumeMounts": [{"name": name, "mountPath": path, "readOnly": True} for name, path in mounts.items()],
        "readinessProbe": {"tcpSocket": {"port": guard.PORT}, "periodSeconds": 2},
        "securityContext": {"runAsUser": 0},
    }
    volumes = [{"name": name, "hostPath": {"path": path}} for name, path in mounts.items()]
    pod = {"volumes": volumes, "terminationGracePeriodSeconds": 1}
    create_deployment(lab, "policy", 1, container={"name": "policy", **container}, pod=pod)
    service = {"selector": {"app": "policy"}, "ports": [{"port": 443, "targetPort": guard.PORT}]}
    lab.api.must("POST", f"{DEFAULT}/services", {"metadata": {"name": "policy"}, "spec": service})
    await_available(lab, "policy")
    address = lab.api.get(f"{DEFAULT}/services/policy")["spec"]["clusterIP"]
    until("its Service", 60, lambda: lab.run("cp1", f"curl -sko /dev/null -m 5 https://{address} || echo no").out)
    webhook = {
        "name": POLICY,
        "clientConfig": {
            "service": {"namespace": "default", "name": "policy"},
            "caBundle": authority.bundle(lab.place),
        },
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["nodes"]}],
        "failurePolicy": "Fail",
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    lab.api.must("POST", WEBHOOK, {"metadata": {"name": "policy"}, "webhooks": [webhook]})


def follow(lab, advice, policy):
    (command,) = patch_commands(advice, policy)
    done = kubectl(lab, *command[1:])
    assert done.returncode == 0, done.stderr


def test_a_required_webhook_on_the_only_worker_blocks_the_plan_and_has_a_way_out(lab, operator, tmp_path):
    deploy_webhook_for_nodes(lab)
    blocked = run(operator, "plan", "--to", NEW, code=4)
    assert lines_with(blocked, POLICY, "default/policy", "w1"), blocked

    plan = operator.plan(tmp_path / "p.yaml", "--waive", "drained-webhooks=a test", "--waive-until", "2999-12-31")
    stopped = run(operator, "apply", str(plan), "--yes", code=6)
    assert is_cordoned(lab, "w1")
    assert POLICY in kubectl(lab, "uncordon", "w1").stderr
    refused = run(operator, "abort", code=6)
    assert patch_commands(refused, "Ignore") == patch_commands(stopped, "Ignore")

    follow(lab, refused, "Ignore")
    run(operator, "abort")
    await_available(lab, "policy")
    follow(lab, refused, "Fail")
    assert lab.api.get(f"{WEBHOOK}/policy")["webhooks"][0]["failurePolicy"] == "Fail"
    assert kubelet_versions(lab) == {"cp1": NEW, "w1": NEW}
    assert not is_cordoned(lab, "w1")
    assert not is_locked(lab)


def test_the_events_by_which_a_deleted_worker_is_judged_outlive_its_node(lab):
    """The simulation records the same ones."""
    lab.api.ask("DELETE", f"{WEBHOOK}/policy")
    lab.run("w1", "systemctl stop kubelet")

    def lacks(reason):
        events = lab.api.get(f"{DEFAULT}/events?fieldSelector=involvedObject.kind%3DNode,involvedObject.name%3Dw1")
        found = [one for one in events["items"] if one["reason"] == reason and one["lastTimestamp"] >= stopped]
        return "" if found else f"no {reason}"

    stopped = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
    until("w1 to be NotReady", workload.LIMIT, lambda: lacks("NodeNotReady"))
    lab.api.must("DELETE", "/api/v1/nodes/w1")
    until("the node controller", 60, lambda: lacks("RemovingNode") or lacks("NodeNotReady"))
