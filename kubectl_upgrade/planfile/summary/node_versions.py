"""The versions that nodes have and that a plan gives them, grouped so that thousands of nodes need only a few lines."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from kubectl_upgrade.model.cluster.machines import NodeOwner
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import StaticPod
from kubectl_upgrade.model.versions import image_version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import rolled_out, stages_of
from kubectl_upgrade.text.formatting import natural_sort_key, some_of

# a component → its name in the `changes` of a step
_COMPONENTS = {"kube-apiserver": "apiserver", "kubelet": "kubelet"}


@dataclass(frozen=True, slots=True)
class NodeVersions:
    """Nodes on which a component has the same version, and gets the same one."""

    component: str
    current: str
    planned: str
    """empty if no step changes the version, or if the plan is not known"""
    nodes: tuple[str, ...]

    def __str__(self) -> str:
        change = f" -> {self.planned}" if self.planned else ""
        return f"{self.component} {self.current}{change} on {some_of(self.nodes)}"


def planned_versions(plan: Plan, owners: Mapping[str, NodeOwner]) -> dict[tuple[str, str], str]:
    """Node and component → its version after the plan's last step that changes it, or that replaces the node."""
    rollouts = {deployment.uid: str(hop.to) for hop in plan.hops for deployment in rolled_out(plan, hop)}
    planned = {(node, "kubelet"): rollouts.get(owner.deployment, "") for node, owner in owners.items()}
    for hop, stage, targets in stages_of(plan):
        for component, change in _COMPONENTS.items():
            if any(change in entry.step.CHANGES for entry in stage.steps):
                planned |= {(target.name, component): str(hop.to) for target in targets}
    return planned


def node_versions(
    nodes: Iterable[NodeObject], pods: Iterable[StaticPod], planned: Mapping[tuple[str, str], str]
) -> tuple[NodeVersions, ...]:
    """The API servers, then the kubelets."""
    running = [(pod.node, pod.component, image_version(pod.image)) for pod in pods if pod.component in _COMPONENTS]
    running += [(node.name, "kubelet", node.kubelet) for node in nodes]
    groups: dict[tuple[str, str, str], list[str]] = {}
    for name, component, version in running:
        current = str(version or "unknown")
        target = planned.get((name, component), "")
        groups.setdefault((component, current, "" if target == current else target), []).append(name)
    return tuple(NodeVersions(*key, tuple(sorted(groups[key], key=natural_sort_key))) for key in sorted(groups))
