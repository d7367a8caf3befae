"""The test pod on a cluster of 1 control plane and 2 workers, whose CNI plugin breaks during a drain."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade import node
from tests.e2e.actions import config_map
from tests.e2e.figures import figure
from tests.e2e.operator import FROM, TO, WAIVER, Operator, edit, stage
from tests.lab import faults
from tests.lab.lab import Lab
from tests.lab.spec import Spec
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.lab_clusters import SOURCE

pytestmark = pytest.mark.full

BRIDGE = "/usr/lib/cni/bridge"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
MERGE = "application/merge-patch+json"
REPLICAS = 4
# where tests put the actions to run them without a plan
SCRIPTS = "/root/try-pod"
ACT = f"env UPGRADE_CP_KEEP={SCRIPTS}/keep /bin/sh {SCRIPTS}/actions"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Lab]:
    versions = {"version": Version.parse(FROM), "also": (Version.parse(TO),)}
    lab = Lab(Spec(control_planes=1, workers=2, source=SOURCE, **versions))
    with lab.hold("the test pod"):
        lab.up()
        yield lab
        lab.down()


def deploy_shop(lab: Lab) -> None:
    """A Deployment without a PodDisruptionBudget."""
    pause = lab.run("w1", "grep -o 'registry.k8s.io/pause:[0-9.]*' /etc/containerd/config.toml").out.strip()
    labels = {"app": "shop"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop", "image": pause}]}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}
    lab.api.must("POST", DEPLOYMENTS, {"metadata": {"name": "shop"}, "spec": spec})
    await_shop(lab)


def ready_replicas(lab: Lab) -> int:
    return int(lab.api.get(f"{DEPLOYMENTS}/shop")["status"].get("readyReplicas", 0))


def await_shop(lab: Lab) -> None:
    until("all replicas of shop", 90, lambda: "" if ready_replicas(lab) == REPLICAS else "some are not Ready")


def workers(lab: Lab) -> dict[str, tuple[str, bool]]:
    """The kubelet version of each worker, and whether it is cordoned."""
    found = {name: lab.api.get(f"/api/v1/nodes/{name}") for name in ("w1", "w2")}
    return {
        name: (one["status"]["nodeInfo"]["kubeletVersion"], bool(one["spec"].get("unschedulable")))
        for name, one in found.items()
    }


def mirror_pods(lab: Lab) -> list[str]:
    pods = lab.api.get("/api/v1/pods?labelSelector=app.kubernetes.io%2Fmanaged-by%3Dupgrade-cp")["items"]
    return [pod["metadata"]["name"] for pod in pods]


def remains(lab: Lab, name: str) -> str:
    """What is left of test pods, in the API and on this node."""
    files = "find /etc/kubernetes/manifests /etc/tmpfiles.d -name '*try-pod*'"
    processes = "grep -lszx UPGRADE_CP_TRY_POD=yes /proc/[0-9]*/environ"
    return " ".join([*mirror_pods(lab), *lab.run(name, f"{files}; {processes}; true").out.split()])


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


def start_failing_test(lab: Lab, name: str) -> None:
    """Start try-pod as the unit `failing`, with a Service address that refuses connections, and wait for its pod."""
    lab.run(name, f"sed -i 's/^service-address .*/service-address 127.0.0.1:1/' {SCRIPTS}/keep/pod-baseline")
    lab.run(name, f"systemd-run --quiet --collect --unit=failing {ACT}/try-pod.sh 300")
    until("the test pod", 30, lambda: "" if mirror_pods(lab) and "/proc/" in remains(lab, name) else "none runs")


def test_no_pod_is_left_after_a_kill_or_a_power_failure(cluster: Lab) -> None:
    install_actions(cluster, "w2")
    said = cluster.run("w2", f"{ACT}/take-pod-baseline.sh").out
    assert "reached the Service kubernetes, resolved kubernetes.default.svc.cluster.local" in said
    assert remains(cluster, "w2") == ""

    start_failing_test(cluster, "w2")
    cluster.run("w2", "systemctl kill --signal=KILL failing")
    until("the pod of a killed action to be removed", 30, lambda: remains(cluster, "w2"))

    start_failing_test(cluster, "w2")
    faults.reboot(cluster, "w2")
    cluster.wait_ready()
    until("the pod to be removed after a power failure", 60, lambda: remains(cluster, "w2"))
    cluster.run("w2", f"rm -r {SCRIPTS}")
    cluster.wait_settled()


def test_what_a_node_cannot_help_is_left_out(cluster: Lab) -> None:
    install_actions(cluster, "w1")
    assert "resolved" in cluster.run("w1", f"{ACT}/take-pod-baseline.sh").out
    scale = "/apis/apps/v1/namespaces/kube-system/deployments/coredns/scale"
    cluster.api.must("PATCH", scale, {"spec": {"replicas": 0}}, MERGE)
    try:
        no_pod = "the cluster's DNS has no Ready pod"
        until("DNS to be left out", 60, lambda: "" if no_pod in cluster.run("w1", f"{ACT}/try-pod.sh 20").out else "no")
    finally:
        cluster.api.must("PATCH", scale, {"spec": {"replicas": 2}}, MERGE)

    count = f"lib={SCRIPTS}/lib; . $lib/include.sh; include test-pod; count_free_slots; echo $free_slots"
    pods = "/api/v1/pods?fieldSelector=spec.nodeName%3Dw1"

    def miscounted() -> str:
        free, there = int(cluster.run("w1", count).out), len(cluster.api.get(pods)["items"])
        return "" if free == 110 - there else f"{free} free slots beside {there} pods"

    until("the node's free slots", 30, miscounted)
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
    assert ready_replicas(cluster) == REPLICAS
    assert remains(cluster, "w1") == ""

    broken.unlink()
    cluster.run("w1", f"mv {BRIDGE}.away {BRIDGE}")
    finished = operator.run("apply", str(plan), "--yes", *hooks).stderr
    assert "try-pod skipped" not in finished
    assert workers(cluster) == {"w1": (TO, False), "w2": (TO, False)}
    await_shop(cluster)
    assert remains(cluster, "w1") == remains(cluster, "w2") == ""

    report = json.loads(operator.run("report", "-o", "json").stdout)
    works = [(target["name"], work) for target in report["targets"] for work in target["works"]]
    assert [(name, work["how"]) for name, work in works if work["step"] == "try-pod"] == [
        ("w1", "failed"),
        ("w1", "done"),
    ]
    for name, work in works:
        if work["step"] in {"take-pod-baseline", "try-pod"} and work["how"] == "done":
            seconds = (datetime.fromisoformat(work["ended"]) - datetime.fromisoformat(work["began"])).total_seconds()
            figure(f"{work['step']}-seconds-{name}", seconds, "s", "reported")


def test_a_lower_max_pods_is_rolled_out_to_drained_nodes(cluster: Lab, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path / "state")
    with config_map(cluster, "kubelet-config", "kubelet", lambda found: found.update(maxPods=50)):
        planned = operator.run("plan", "--reconfigure", *WAIVER)
        assert "fails pods that do not fit its new maxPods" in planned.stderr
        (tmp_path / "p.yaml").write_text(planned.stdout)
        said = operator.run("apply", str(tmp_path / "p.yaml"), "--yes").stderr
    assert [said.count(f"{step}: done") for step in ("drain-node", "wait-node", "try-pod")] == [3, 3, 1]
    assert "try-pod skipped" not in said
    assert {one["status"]["allocatable"]["pods"] for one in cluster.api.get("/api/v1/nodes")["items"]} == {"50"}


def _give_up_early(document: Any) -> None:
    (step,) = [step for step in stage(document, "workers")["steps"] if step["do"] == "try-pod"]
    step["with"]["timeoutSeconds"] = 20
