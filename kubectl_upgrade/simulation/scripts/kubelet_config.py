"""Models how a node's config.yaml is overwritten, and which fields survive that (node/lib/kubeadm/kubelet-edits.sh)."""

from typing import Any

import yaml

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.facts.kubeadm.kubelet_config import last_change, last_upload
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import KubeletBaseline, Node
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.scripts.kept_settings import planned_settings


def shared_config(cluster: ModelCluster) -> str:
    """The KubeletConfiguration in kubelet-config."""
    config_map = cluster.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    return str(config_map["data"]["kubelet"]) if config_map else ""


def record_baseline(cluster: ModelCluster, node: Node) -> KubeletBaseline:
    """Record kubelet-config on the node, unless this run has done so."""
    kubelet = node.kubelet
    if node.kubelet_baseline is None:
        config_map = cluster.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM) or {}
        node.kubelet_baseline = KubeletBaseline(
            shared=shared_config(cluster),
            outdated=kubelet.former_settings if kubelet.written < last_change(config_map) else "",
            is_current=kubelet.written >= max(last_change(config_map), last_upload(config_map)),
        )
    return node.kubelet_baseline


def write_config(cluster: ModelCluster, node: Node, text: str = "") -> None:
    """Replace config.yaml with this text, or else with kubelet-config, except for the fields that the node keeps."""
    kubelet, baseline = node.kubelet, record_baseline(cluster, node)
    if not baseline.is_backed_up:
        kubelet.backup, baseline.is_backed_up = kubelet.former_settings or baseline.shared, True
    edits = _edits(node, baseline, _fields(shared_config(cluster))) if kubelet.former_settings else {}
    baseline.edits = set(edits)
    if edits:
        fields = _fields(text or shared_config(cluster)) | edits
        text = yaml.safe_dump({name: value for name, value in fields.items() if value is not None})
        kubelet.written = cluster.epoch.timestamp() + cluster.now
    kubelet.former_settings = text


def _edits(node: Node, baseline: KubeletBaseline, now: dict[str, Any]) -> dict[str, Any]:
    """The fields to keep, with their values. A field that stays deleted has None."""
    here, shared, outdated = map(_fields, (node.kubelet.former_settings, baseline.shared, baseline.outdated))
    recorded = planned_settings(node)
    is_reviewed = any(name.startswith("regenerate=") for name in recorded)

    def is_edited(name: str) -> bool:
        if here.get(name) in (shared.get(name), now.get(name)) or f"regenerate=kubelet/{name}" in recorded:
            return False
        if name not in here:
            return baseline.is_current
        return is_reviewed or name not in shared or here[name] != outdated.get(name)

    edits = {name: here.get(name) for name in here | shared if f"kubelet/{name}" in recorded or is_edited(name)}
    if gates := edits.get("featureGates"):
        kept = {gate: value for gate, value in gates.items() if f"drop={gate}={str(value).lower()}" not in recorded}
        edits["featureGates"] = kept or None
    return edits


def _fields(text: str) -> dict[str, Any]:
    return only_document(text) or {}
