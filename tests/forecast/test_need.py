"""The clusters in which `apply` may skip the forecast."""

import pytest

from kubectl_upgrade.facts.pods.read import MIRROR
from kubectl_upgrade.forecast.drains import Drains, DrainStage
from kubectl_upgrade.forecast.need import cannot_block
from kubectl_upgrade.model.errors import ApiError
from tests.forecast.objects import HOSTNAME, node, one_per_node, pod


class Lists:
    """A cluster with the node w1, which has four CPUs and runs these pods."""

    def __init__(self, *pods, pdbs=(), ready="True", **node_spec):
        worker = {**node("w1"), "spec": node_spec}
        worker["status"]["conditions"] = [{"type": "Ready", "status": ready}]
        for one in pods:
            one["spec"]["nodeName"] = "w1"
        self.items = {"pods": pods, "nodes": [worker], "poddisruptionbudgets": pdbs}

    async def list_mapped(self, path, keep, **_):
        items = self.items[path.rpartition("/")[2]]
        if items is None:
            raise ApiError("forbidden", status=403)
        return tuple(filter(None, map(keep, items)))


def owned_by(kind, **spec):
    made = pod("other", **spec)
    made["metadata"]["ownerReferences"][0]["kind"] = kind
    return made


def scheduler(*flags):
    metadata = {"name": "kube-scheduler-cp1", "annotations": {MIRROR: "1"}}
    return {"metadata": metadata, "spec": {"containers": [{"command": ["kube-scheduler", *flags]}]}}


def drains(**more):
    return Drains(stages=[DrainStage(["w1"], 1)], limit_seconds=90, **more)


async def test_plain_pods_that_fit_on_one_node_need_no_forecast_unless_they_surge():
    web = pod("web", cpu="3", nodeSelector={HOSTNAME: "w1"}, volumes=[{"name": "v", "configMap": {}}])
    cluster = Lists(web, owned_by("DaemonSet", cpu="1", hostNetwork=True), scheduler("--kubeconfig=/k"))
    assert await cannot_block(drains(), cluster)
    assert not await cannot_block(drains(surge={"default/web"}), cluster)


NEEDED = {
    "a PDB": Lists(pod("web"), pdbs=[{"metadata": {"namespace": "default", "name": "web"}}]),
    "PDBs that may not be listed": Lists(pod("web"), pdbs=None),
    "a label that no node has": Lists(pod("web", nodeSelector={"disk": "ssd"})),
    "too little CPU": Lists(pod("web", cpu="3"), owned_by("DaemonSet", cpu="1001m")),
    "a lost device": Lists(pod("web", initContainers=[{"resources": {"requests": {"example.org/gpu": "1"}}}])),
    "an unreadable quantity": Lists(pod("web", cpu="many")),
    "a claim": Lists(pod("web", volumes=[{"name": "v", "persistentVolumeClaim": {}}])),
    "a host port": Lists(pod("web", containers=[{"ports": [{"hostPort": 80}]}])),
    "affinity": Lists(pod("web", affinity={"podAffinity": one_per_node("db")["podAntiAffinity"]})),
    "another pod's anti-affinity": Lists(pod("web"), owned_by("DaemonSet", affinity=one_per_node("web"))),
    "an unknown field": Lists(pod("web", futureConstraint=True)),
    "a StatefulSet": Lists(owned_by("StatefulSet")),
    "a scheduler configuration": Lists(pod("web"), scheduler("--config=/s.yaml")),
    "a taint": Lists(pod("web"), taints=[{"key": "new", "effect": "NoSchedule"}]),
    "a cordon": Lists(pod("web"), unschedulable=True),
    "a node that is down": Lists(pod("web"), ready="Unknown"),
}


@pytest.mark.parametrize("case", NEEDED)
async def test_the_scheduler_has_to_decide(case):
    assert not await cannot_block(drains(), NEEDED[case])
