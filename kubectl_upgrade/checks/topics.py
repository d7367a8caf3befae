"""Groups the checks by topic, for the list in `explain`."""

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Check

# package → its topic
_TOPICS = {
    "versions": "Versions and removed features",
    "access": "Access to the nodes",
    "nodes": "Nodes and kubelets",
    "packages": "Packages and images",
    "runtimes": "Container runtimes",
    "control_plane": "Control planes",
    "etcd": "etcd",
    "configuration": "Configuration and manual edits",
    "add_ons": "Add-ons and admission webhooks",
    "drains": "Drains and workloads",
    "workload_data": "Data of workloads",
    "machines": "Cluster API and machine-controller",
    "maintenance": "Operating system updates and reboots",
    "earlier_runs": "Earlier runs and rollbacks",
}


def checks_by_topic() -> dict[str, list[Check]]:
    """Each topic with its checks, in the order in which they run."""
    grouped: dict[str, list[Check]] = {topic: [] for topic in _TOPICS.values()}
    for check in CHECKS.values():
        grouped[_TOPICS[check.judge.__module__.split(".")[2]]].append(check)
    return grouped
