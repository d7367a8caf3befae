"""The test pod on a cluster of 1 control plane and 2 workers, whose CNI plugin breaks during a drain."""

import json
import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.engine.try_pod.manifest import pod_manifest
from kubectl_upgrade.model.names import TEST_POD_LABEL
from tests.e2e.support.actions import config_map
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import create_deployment, pause_image, ready_replicas
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, edit, stage
from tests.lab.api import MERGE
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The test pod detects a CNI plugin that breaks during a drain.",
    "nodes": ["1+2"],
    "versions": "v1.36 to v1.37",
}

BRIDGE = "/usr/lib/cni/bridge"
PODS = "/api/v1/namespaces/kube-system/pods"
AGENT_TAINT = {"key": "example.com/agent-not-ready", "effect": "NoSchedule"}
REPLICAS = 4
# where tests put the actions to run them without a plan
SCRIPTS = "/root/try-pod"
ACT = f"env UPGRADE_CP_KEEP={SCRIPTS}/keep /bin/sh {SCRIPTS}/actions"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    with new_cluster("the test pod", 1, 2, load_balancer=True) as lab:
        yield lab


def deploy_shop(lab: Lab) -> None:
    """A Deployment without a PodDisruptionBudget."""
    create_deployment(lab, "shop", REPLICAS, container={"name": "shop"})
    await_shop(lab)


def await_shop(lab: Lab) -> None:
    until("all replicas of shop", 90, lambda: "" if ready_replicas(lab, "shop") == REPLICAS else "some are not Ready")


def workers(lab: Lab) -> dict[str, tuple[str, bool]]:
    """The kubelet version of each worker, and whether it is cordoned."""
    found = {name: lab.api.get(f"/api/v1/nodes/{name}") for name in ("w1", "w2")}
    return {name: (kubelet_version(one), bool(one["spec"].get("unschedulable"))) for name, one in found.items()}


def listed_pods(lab: Lab) -> list[Any]:
    return lab.api.get(f"/api/v1/pods?labelSelector={TEST_POD_LABEL}")["items"]


def processes(lab: Lab, name: str) -> str:
    return lab.run(name, "grep -lszx UPGRADE_CP_TRY_POD=yes /proc/[0-9]*/environ; true").out.strip()


def await_no_test_pod(lab: Lab, name: str) -> None:
    assert listed_pods(lab) == []
    until("the test pod's container to stop", 60, lambda: processes(lab, name))


def create_test_pod(lab: Lab, name: str, lifetime_seconds: int) -> Any:
    """Create the pod as the client does, and return its metadata."""
    manifest = pod_manifest(
        short_run_id="01234567",
        node=name,
        namespace="kube-system",
        image=pause_image(lab),
        tolerated=(),
        lifetime_seconds=lifetime_seconds,
    )
    lab.api.must("POST", PODS, manifest)
    return lab.api.get(f"{PODS}/{manifest['metadata']['name']}")["metadata"]


def install_actions(lab: Lab, name: str) -> None:
    script = [f"mkdir -p {SCRIPTS}/actions {SCRIPTS}/lib"]
    script += [f"cat >{SCRIPTS}/{path} <<'END-OF-FILE'\n{text.decode()}END-OF-FILE" for path, text in _needed().items()]
    lab.run(name, "\n".join(script))


def _needed() -> dict[str, bytes]:
    """The two actions, and the libraries that they include."""
    bundle = node.bundle()
    paths = ["actions/try-pod.sh", "actions/take-pod-baseline.sh", "lib/action.sh", "lib/include.sh"]
    for path in paths:
        names = " ".join(re.findall(r"^include (.+)", bundle[path].decode(), re.MULTILINE)).split()
        paths.extend({f"lib/{name}.sh" for name in names}.difference(paths))
    return {path: bundle[path] for path in paths}


def test_the_kubelet_stops_the_pod_of_a_killed_client(cluster: Lab) -> None:
    path = f"{PODS}/{create_test_pod(cluster, 'w2', 30)['name']}"
    until("the pod to start", 30, lambda: "" if processes(cluster, "w2") else "it has no process")
    until("its deadline", 120, lambda: processes(cluster, "w2"))
    cluster.api.must("DELETE", path)
    await_no_test_pod(cluster, "w2")


def test_dns_is_skipped_while_it_has_no_ready_pod(cluster: Lab) -> None:
    install_actions(cluster, "w1")
    pod = create_test_pod(cluster, "w1", 300)
    said = cluster.run("w1", f"{ACT}/take-pod-baseline.sh pod {pod['uid']} kube-system").out
    assert lines_with(said, "reached", "resolved kubernetes.default.svc.cluster.local"), said
    scale = "/apis/apps/v1/namespaces/kube-system/deployments/coredns/scale"
    cluster.api.must("PATCH", scale, {"spec": {"replicas": 0}}, MERGE)
    try:
        no_pod, try_pod = "the cluster's DNS has no Ready pod", f"{ACT}/try-pod.sh 20 pod {pod['uid']}"
        until("DNS to be left out", 60, lambda: "" if no_pod in cluster.run("w1", try_pod).out else "no")
    finally:
        cluster.api.must("PATCH", scale, {"spec": {"replicas": 2}}, MERGE)
        cluster.api.must("DELETE", f"{PODS}/{pod['name']}")
    await_no_test_pod(cluster, "w1")
    cluster.run("w1", f"rm -r {SCRIPTS}")
    cluster.wait_settled()


def test_a_broken_cni_plugin_stops_the_run_at_the_first_worker(cluster: Lab, tmp_path: Path) -> None:
    deploy_shop(cluster)
    hook = tmp_path / "hooks" / "after-drain"
    hook.parent.mkdir(mode=0o700)
    broken = tmp_path / "broken"
    hook.write_text(
        f'#!/bin/sh\ncase $UPGRADE_CP_NODE in w*) [ ! -e {broken} ] || ssh -F {cluster.ssh_config} "$UPGRADE_CP_NODE" '
        f"sudo mv {BRIDGE} {BRIDGE}.away ;; esac\n"
    )
    hook.chmod(0o700)
    broken.touch()
    operator, hooks = Operator(cluster, tmp_path / "state"), ("--hooks", str(hook.parent))
    plan = edit(operator.plan(tmp_path / "p.yaml", *WAIVER, *hooks), _give_up_early)

    stopped = operator.run("apply", str(plan), "--yes", *hooks, code=5).stderr
    assert "try-pod on w1 exited 1" in stopped
    assert re.search(r'a test pod does not start, .*failed to find plugin "bridge"', stopped)
    assert workers(cluster) == {"w1": (TO, True), "w2": (FROM, False)}
    assert ready_replicas(cluster, "shop") == REPLICAS
    await_no_test_pod(cluster, "w1")

    broken.unlink()
    cluster.run("w1", f"mv {BRIDGE}.away {BRIDGE}")
    taints = cluster.api.get("/api/v1/nodes/w1")["spec"]["taints"]
    cluster.api.must("PATCH", "/api/v1/nodes/w1", {"spec": {"taints": [*taints, AGENT_TAINT]}}, MERGE)
    stopped = operator.run("apply", str(plan), "--yes", *hooks, code=5).stderr
    assert "untolerated taint" in stopped
    assert f"{AGENT_TAINT['key']}:NoSchedule" in stopped

    cluster.api.must("PATCH", "/api/v1/nodes/w1", {"spec": {"taints": taints}}, MERGE)
    finished = operator.run("apply", str(plan), "--yes", *hooks).stderr
    assert "try-pod skipped" not in finished
    assert workers(cluster) == {"w1": (TO, False), "w2": (TO, False)}
    await_shop(cluster)
    for name in ("w1", "w2"):
        await_no_test_pod(cluster, name)

    report = json.loads(operator.run("report", "-o", "json").stdout)
    works = [(target["name"], work) for target in report["targets"] for work in target["works"]]
    assert [(name, work["how"]) for name, work in works if work["step"] == "try-pod"] == [
        ("w1", "failed"),
        ("w1", "failed"),
        ("w1", "done"),
        ("w2", "done"),
    ]
    for name, work in works:
        if work["step"] in {"take-pod-baseline", "try-pod"} and work["how"] == "done":
            seconds = (datetime.fromisoformat(work["ended"]) - datetime.fromisoformat(work["began"])).total_seconds()
            figure(f"{work['step']}-seconds-{name}", seconds, "s", "reported")


def test_a_lower_max_pods_is_rolled_out_to_drained_nodes(cluster: Lab, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path / "state")
    with config_map(cluster, "kubelet-config", "kubelet", lambda found: found.update(maxPods=50)):
        planned = operator.run("plan", "--reconfigure", *WAIVER)
        assert lines_with(planned.stderr, "maxPods", "not fit")
        (tmp_path / "p.yaml").write_text(planned.stdout)
        said = operator.run("apply", str(tmp_path / "p.yaml"), "--yes", "--verbose").stderr
    assert [said.count(f"{step}: done") for step in ("drain-node", "wait-node", "try-pod")] == [3, 3, 2]
    assert "try-pod skipped" not in said
    assert {one["status"]["allocatable"]["pods"] for one in cluster.api.get("/api/v1/nodes")["items"]} == {"50"}


def _give_up_early(document: Any) -> None:
    (step,) = [step for step in stage(document, "workers")["steps"] if step["do"] == "try-pod"]
    step["with"] = {"timeoutSeconds": 20}
