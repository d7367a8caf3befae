"""Settings that people change in a simulated cluster, and that no upgrade may lose."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.world import Cluster

_CONFIG_MAP = f"/api/v1/namespaces/{KUBE_SYSTEM}/configmaps"
_ZONE = "corp.example:53 {\n    forward . 10.0.0.53\n}\n"
_AUDIT = "apiServer:\n  extraArgs:\n  - name: audit-log-path\n    value: /var/log/audit.log\n"
_LABEL = "example.org/rack"


@dataclass(frozen=True, slots=True)
class Edit:
    """One change by a person."""

    make: Callable[[Cluster], Awaitable[object]]
    is_there: Callable[[ModelCluster], bool]
    in_backup: bool = True
    """a rollback restores what was there before the upgrade; it asks first"""


async def _add_zone(cluster: Cluster) -> None:
    text = (await cluster.get(f"{_CONFIG_MAP}/coredns"))["data"]["Corefile"]
    await cluster.patch(f"{_CONFIG_MAP}/coredns", {"data": {"Corefile": text + _ZONE}})


async def _log_requests(cluster: Cluster) -> None:
    text = (await cluster.get(f"{_CONFIG_MAP}/kubeadm-config"))["data"]["ClusterConfiguration"]
    changed = text.replace("apiServer: {}\n", _AUDIT)
    await cluster.patch(f"{_CONFIG_MAP}/kubeadm-config", {"data": {"ClusterConfiguration": changed}})


async def _label(cluster: Cluster) -> None:
    await cluster.patch("/api/v1/nodes/cp1", {"metadata": {"labels": {_LABEL: "7"}}})


def _in(name: str, text: str) -> Callable[[ModelCluster], bool]:
    """Does the ConfigMap have this text?"""
    return lambda model: text in str((model.store.find(CONFIG_MAPS, name, KUBE_SYSTEM) or {}).get("data"))


def _is_labelled(model: ModelCluster) -> bool:
    return _LABEL in model.node_object(model.nodes["cp1"])["metadata"]["labels"]


EDITS: Mapping[str, Edit] = {
    "corefile": Edit(_add_zone, _in("coredns", "corp.example")),
    "audit-log": Edit(_log_requests, _in("kubeadm-config", "audit-log-path")),
    "label": Edit(_label, _is_labelled, in_backup=False),
}
