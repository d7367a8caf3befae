"""The drain forecast beside what the real upgrade then does, on one cluster, with the least permissions."""

import json
import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import yaml

from bench.upgrade import workload
from kubectl_upgrade.facts.raw_objects import is_ready
from tests.e2e.support.actions import CONFIG_MAPS
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import await_available, create_deployment
from tests.e2e.support.figures import PRINTED
from tests.e2e.support.least_rights import administrator_grants
from tests.e2e.support.operator import WAIVER
from tests.forecast.objects import HOSTNAME, PDBS, PODS, one_per_node
from tests.lab import volumes
from tests.lab.api import MERGE
from tests.lab.errors import LabError
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The drain forecast matches the real drains, with minimal RBAC permissions.",
    "nodes": ["1+3"],
    "versions": "v1.36 to v1.37",
}

SCHEDULER_CONFIG = "/etc/kubernetes/scheduler.yaml"
PROFILES = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "clientConnection": {"kubeconfig": "/etc/kubernetes/scheduler.conf"},
    "profiles": [{"schedulerName": "default-scheduler"}, {"schedulerName": "second-profile"}],
}
EXPECTED = {
    "pinned": ["down w2 w2"],
    "apart": ["pending w1 w1", "pending w2 w2", "pending w3 w3"],
    "local": ["down w3 w3"],
    "full": ["pending w2 w2", "pending w3 w3"],
    "single": ["restart w3"],
    "web": [],
    "api": [],
}
# what a forecast could leave behind on its node
LEFTOVERS = (
    "pgrep -c kube-apiserver; "
    "ctr --namespace k8s.io snapshots ls | grep -c ^upgrade-cp-; find /var/lib/upgrade-cp -type p 2>/dev/null | wc -l"
)


def add_scheduler_profile(lab: Lab) -> None:
    """Give the cluster a scheduler configuration of its own, as an administrator does with kubeadm."""
    path = f"{CONFIG_MAPS}/kubeadm-config"
    config = yaml.safe_load(lab.api.get(path)["data"]["ClusterConfiguration"])
    volume = {"name": "config", "hostPath": SCHEDULER_CONFIG, "mountPath": SCHEDULER_CONFIG, "pathType": "File"}
    scheduler = config.setdefault("scheduler", {})
    scheduler["extraArgs"] = [*scheduler.get("extraArgs", ()), {"name": "config", "value": SCHEDULER_CONFIG}]
    scheduler["extraVolumes"] = [{**volume, "readOnly": True}]
    lab.api.must("PATCH", path, {"data": {"ClusterConfiguration": yaml.safe_dump(config)}}, MERGE)
    address = {"advertiseAddress": lab.spec.node("cp1").address}
    init = {"apiVersion": config["apiVersion"], "kind": "InitConfiguration", "localAPIEndpoint": address}
    lab.run("cp1", f"cat >{SCHEDULER_CONFIG} <<'END'\n{yaml.safe_dump(PROFILES)}END")
    lab.run("cp1", f"cat >/root/scheduler.yaml <<'END'\n{yaml.safe_dump_all([init, config])}END")
    lab.run("cp1", "kubeadm init phase control-plane scheduler --config /root/scheduler.yaml")


def deploy(lab: Lab, name: str, replicas: int, *, pdb: bool = False, memory: str = "1Mi", **spec: Any) -> None:
    """Create a Deployment, and wait for its pods. `pdb` adds a PodDisruptionBudget with maxUnavailable 1."""
    create_deployment(lab, name, replicas, container={"resources": {"requests": {"memory": memory}}}, pod=spec)
    await_available(lab, name, 300)
    if pdb:
        rule = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": name}}}
        lab.api.must("POST", PDBS, {"metadata": {"name": name}, "spec": rule})
        until(f"the PDB {name}", 120, lambda: "" if allowed(lab, name) else "it allows no eviction")


def allowed(lab: Lab, pdb: str) -> int:
    return lab.api.get(f"{PDBS}/{pdb}")["status"]["disruptionsAllowed"]


def deploy_constrained_workloads(lab: Lab) -> None:
    deploy(lab, "pinned", 1, nodeSelector={HOSTNAME: "w2"}, schedulerName="second-profile")
    deploy(lab, "apart", 3, pdb=True, affinity=one_per_node("apart"))
    deploy(lab, "local", 1, volumes=[volumes.local(lab, "local", "w3")])
    for node in ("w2", "w3"):
        lab.api.must("PATCH", f"/api/v1/nodes/{node}", {"metadata": {"labels": {"pool": "full"}}}, MERGE)
    kib = int(lab.api.get("/api/v1/nodes/w2")["status"]["allocatable"]["memory"].removesuffix("Ki"))
    deploy(lab, "full", 2, memory=f"{kib * 6 // 10}Ki", nodeSelector={"pool": "full"})
    # It starts on the last worker, so it moves exactly once, whichever node the scheduler chooses then.
    term = {"matchExpressions": [{"key": "first", "operator": "Exists"}]}
    lab.api.must("PATCH", "/api/v1/nodes/w3", {"metadata": {"labels": {"first": ""}}}, MERGE)
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    deploy(lab, "single", 1, affinity={"nodeAffinity": required})
    for node in ("w1", "w2"):
        lab.api.must("PATCH", f"/api/v1/nodes/{node}", {"metadata": {"labels": {"first": ""}}}, MERGE)


def cluster_state(lab: Lab) -> object:
    """What a forecast would change if it reached the real cluster."""
    # Loop devices belong to the machine. Those of another lab go away, and one that was left behind does not.
    until("the release of loop devices", 600, lambda: lab.run("cp1", "losetup --list | sed -n /private-disk/p").out)
    pods = {pod["metadata"]["uid"]: pod["spec"].get("nodeName") for pod in lab.api.get(PODS)["items"]}
    return pods, [node["spec"] for node in lab.api.get("/api/v1/nodes")["items"]], lab.run("cp1", LEFTOVERS).out


def effects_in(output: str) -> dict[str, list[str]]:
    """`KIND NODE UNTIL` of each effect in the output of `prepare -o json`, by workload."""
    forecast = json.loads(output)["forecast"]
    assert (forecast["rehearsed"], forecast["drains"], forecast["incomplete"]) == (4, 4, "")
    return {
        one["name"].removeprefix("default/"): [f"{e['kind']} {e['node']} {e['until']}".strip() for e in one["effects"]]
        for one in forecast["workloads"]
    }


class Watcher:
    """Records what happens to the Deployments, in the forecast's terms, from lists of nodes and pods."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._drained = ""
        self._pending: dict[str, tuple[str, str]] = {}
        """a pod that was unschedulable → its workload, and the node that was drained then"""
        self._placed: dict[str, str] = {}
        self._without_replica: set[tuple[str, str]] = set()

    def look(self) -> None:
        pods = [pod for pod in self._lab.api.get(PODS)["items"] if not pod["metadata"].get("deletionTimestamp")]
        nodes = self._lab.api.get("/api/v1/nodes")["items"]
        self._drained = next((n["metadata"]["name"] for n in nodes if n["spec"].get("unschedulable")), self._drained)
        for pod in pods:
            name = pod["metadata"]["name"]
            self._placed[name] = pod["spec"].get("nodeName", "")
            if any(one.get("reason") == "Unschedulable" for one in pod["status"].get("conditions", ())):
                self._pending.setdefault(name, (pod["metadata"]["labels"]["app"], self._drained))
        serving = {pod["metadata"]["labels"]["app"] for pod in pods if is_ready(pod)}
        self._without_replica |= {(name, self._drained) for name in EXPECTED.keys() - serving}

    def effects(self) -> dict[str, list[str]]:
        found = defaultdict(list)
        for pod, (name, node) in self._pending.items():
            kind = "down" if (name, node) in self._without_replica else "pending"
            found[name].append(f"{kind} {node} {self._placed[pod]}")
        for name, node in sorted(self._without_replica - set(self._pending.values())):
            found[name].append(f"restart {node}")
        return {name: found[name] for name in EXPECTED}


@contextmanager
def watched(lab: Lab) -> Iterator[Watcher]:
    watcher, stop = Watcher(lab), threading.Event()

    def watch() -> None:
        while not stop.wait(0.2):
            with suppress(LabError, OSError):  # the only API server restarts
                watcher.look()

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield watcher
    finally:
        stop.set()
        thread.join()


def test_the_upgrade_does_what_was_forecast(tmp_path: Path) -> None:
    with new_cluster("the drain forecast", 1, 3) as lab:
        add_scheduler_profile(lab)
        deploy(lab, "web", 4, pdb=True, schedulerName="second-profile")
        deploy(lab, "api", 2)
        operator = administrator_grants(lab, tmp_path / "state")
        plan = str(operator.plan(tmp_path / "p.yaml", *WAIVER))

        roomy = effects_in(operator.run("prepare", plan, "-o", "json").stdout)
        assert roomy == {"web": [], "api": [], "kube-system/coredns": []}

        deploy_constrained_workloads(lab)
        before = cluster_state(lab)
        forecast = effects_in(operator.run("prepare", plan, "-o", "json").stdout)
        assert cluster_state(lab) == before

        deploy(lab, "stuck", 2, pdb=True, nodeSelector={HOSTNAME: "w1"})
        before = cluster_state(lab)
        stopped = operator.run("apply", plan, "--yes", code=4).stderr
        assert lines_with(stopped, "w1", "cannot finish", "default/stuck"), stopped
        assert cluster_state(lab) == before
        for collection in (PDBS, workload.DEPLOYMENTS):
            lab.api.must("DELETE", f"{collection}/stuck", {})

        with watched(lab) as watcher:
            assert lines_with(operator.run("apply", plan, "--yes").stderr, "forecast", "4 of 4")
        real = watcher.effects()
        PRINTED.append(f"{'WORKLOAD':<10}{'FORECAST':<46}REAL UPGRADE")
        PRINTED.extend(f"{n:<10}{', '.join(forecast[n]) or '-':<46}{', '.join(real[n]) or '-'}" for n in EXPECTED)
        assert forecast == {**EXPECTED, "kube-system/coredns": []}
        assert real == EXPECTED
