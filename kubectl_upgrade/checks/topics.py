"""Groups the checks by topic, for the lists in `explain` and in the manual."""

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Check

# topic → the modules of this package that hold its checks
_MODULES = {
    "Versions and removed features": ("versions", "removed_apis", "removed", "feature_gates"),
    "Access to the nodes": ("node_access", "prerequisites"),
    "Nodes and kubelets": ("nodes", "kubelets", "hosts", "disk_budget"),
    "Packages and images": ("packages", "repository_key", "downloads", "air_gap"),
    "Container runtimes": ("container_runtimes", "containerd"),
    "Control planes": ("control_plane_access", "certificates", "trials", "restarts", "virtual_ip"),
    "etcd": ("etcd", "etcd_minimum", "external_etcd", "stored_data"),
    "Configuration and manual edits": ("installers", "configuration", "manifests", "settings", "reconfiguration"),
    "Add-ons and admission webhooks": ("add_ons", "network", "coredns", "kube_proxy", "admission", "drained_webhooks"),
    "Drains and workloads": ("drains", "outages", "evictions", "single_replicas", "undrained"),
    "Data of workloads": ("local_data", "image_tags"),
    "Cluster API and machine-controller": ("machines", "rollouts"),
    "Operating system updates and reboots": ("updates", "reboots", "boot_webhooks"),
    "Earlier runs and rollbacks": ("other_upgrades", "rollback"),
}


def checks_by_topic() -> dict[str, list[Check]]:
    """Each topic with its checks, in the order in which they run."""
    topic_of = {module: topic for topic, modules in _MODULES.items() for module in modules}
    grouped: dict[str, list[Check]] = {topic: [] for topic in _MODULES}
    for check in CHECKS.values():
        grouped[topic_of[check.judge.__module__.rpartition(".")[2]]].append(check)
    return grouped
