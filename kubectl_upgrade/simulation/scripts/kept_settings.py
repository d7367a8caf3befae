"""Models the manual settings that a run keeps although kubeadm overwrites them: flags and CoreDNS's resources."""

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.resources.store import copy_json
from kubectl_upgrade.world import Json


def kept_settings(node: Node) -> set[str]:
    """The settings that keep-settings has recorded here in this run, and the edits that the node has found itself."""
    found = node.kubelet_baseline.edits if node.kubelet_baseline else ()
    return planned_settings(node) | {f"kubelet/{name}" for name in found}


def planned_settings(node: Node) -> set[str]:
    """The arguments of keep-settings on this node in this run."""
    return {arg for unit in node.units.values() if unit.action == "keep-settings" for arg in unit.args}


def kept_edits(node: Node, component: str) -> list[str]:
    """The manual edits of a manifest that this run keeps."""
    static, kept = node.static_pods[component], kept_settings(node)
    edits = [flag for flag in static.by_hand if f"{component}/{flag.partition('=')[0]}" in kept]
    return without_dropped_gates(node, edits)


def drop_edits(node: Node, component: str) -> None:
    """A new manifest has only those manual edits that this run keeps."""
    node.static_pods[component].by_hand = kept_edits(node, component)


def without_dropped_gates(node: Node, flags: list[str]) -> list[str]:
    """These flags without the feature gates that keep-settings has named in this run."""
    recorded, remaining = kept_settings(node), []
    for flag in flags:
        name, _, value = flag.partition("=")
        if name != "--feature-gates":
            remaining.append(flag)
        elif rest := ",".join(entry for entry in value.split(",") if f"drop={entry}" not in recorded):
            remaining.append(f"{name}={rest}")
    return remaining


def dns_container(cluster: ModelCluster) -> Json | None:
    """The container in CoreDNS's Deployment, if that is installed."""
    coredns = cluster.store.find(DEPLOYMENTS, "coredns", KUBE_SYSTEM)
    return coredns["spec"]["template"]["spec"]["containers"][0] if coredns else None


def give_dns_resources(cluster: ModelCluster, resources: Json) -> None:
    """Set the resource requests and limits of CoreDNS, if it is installed."""
    if container := dns_container(cluster):
        container["resources"] = copy_json(resources)
