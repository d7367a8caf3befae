"""Finds the objects that belong to this cluster, and their Nodes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.facts.machines.objects import SKIP_DRAIN
from kubectl_upgrade.facts.machines.read import MachineObjects
from kubectl_upgrade.model.cluster.machines import (
    MACHINE_CONTROLLER,
    DeploymentObject,
    MachineObject,
    Machines,
    NodeOwner,
)
from kubectl_upgrade.model.cluster.nodes import NodeObject

# annotations that Cluster API sets on the Nodes that it creates (api/core/v1beta2/common_types.go)
_MACHINE = "cluster.x-k8s.io/machine"
_NAMESPACE = "cluster.x-k8s.io/cluster-namespace"
_OWNER_KIND = "cluster.x-k8s.io/owner-kind"
_OWNER_NAME = "cluster.x-k8s.io/owner-name"
# and machine-controller: the Machine's uid (pkg/controller/machine, NodeOwnerLabelName)
_OWNED_BY = "machine-controller/owned-by"
_SKIP_EVICTION = "kubermatic.io/skip-eviction"


def objects_of_cluster(objects: MachineObjects, nodes: Sequence[NodeObject]) -> Machines:
    """Select the objects that verifiably belong to this cluster. A matching name alone is never enough.

    A management cluster also holds those of other clusters, which must not be touched.
    """
    by_name = {node.name: node for node in nodes}
    by_mark = {node.labels[_OWNED_BY]: node for node in nodes if _OWNED_BY in node.labels}
    owners = {node.name: owner for node in nodes if (owner := _owner_from_node(node))}
    # `proved` and `refuted` are keyed by the namespace and name of a Cluster, and `current` has the Ready nodes whose
    # Machines were created from the current template.
    proved: set[tuple[str, str]] = set()
    current: set[str] = set()
    refuted: dict[tuple[str, str], str] = {}
    for machine in objects.machines:
        node = by_mark.get(machine.uid) or by_name.get(machine.node)
        key = machine.namespace, machine.cluster
        if node is not None and _is_of(machine, node):
            proved.add(key)
            owners[node.name] = _owner_from_machine(machine, node)
            current |= {node.name} if machine.current and node.ready else set()
        elif node is not None:
            refuted[key] = f"its Machine {machine.name} refers to a different node named {node.name}"
    for pool in objects.pools:
        for node in (node for node in nodes if node.uid in pool.node_uids):
            proved.add((pool.namespace, pool.cluster))
            known = owners.get(node.name) or NodeOwner(machine=str(pool), owner="", here=False)
            owners[node.name] = replace(known, owner=f"MachinePool/{pool.name}", deployment=pool.uid)

    def with_nodes(group: DeploymentObject) -> DeploymentObject:
        kubelets = {name: by_name[name].kubelet for name, owner in owners.items() if owner.deployment == group.uid}
        wrong = tuple(name for name, kubelet in kubelets.items() if name in current and kubelet != group.version)
        return replace(group, kubelets=kubelets, wrong_kubelets=wrong)

    def why_not(api: str, namespace: str, cluster: str) -> str:
        """Why the object does not belong to this cluster; empty if it does. machine-controller always stores its
        objects in the cluster that they belong to.
        """
        if api == MACHINE_CONTROLLER:
            return ""
        key = namespace, cluster
        return refuted.get(key) or (
            "" if key in proved else f"no Machine of the Cluster {cluster} is a node of this cluster"
        )

    reasons = {
        f"MachineDeployment {group}": why_not(group.api, group.namespace, group.cluster)
        for group in objects.deployments
    }
    return Machines(
        deployments=tuple(with_nodes(d) for d in objects.deployments if not why_not(d.api, d.namespace, d.cluster)),
        pools=tuple(with_nodes(p) for p in objects.pools if not why_not(p.api, p.namespace, p.cluster)),
        clusters=tuple(c for c in objects.clusters if not why_not(c.api, c.namespace, c.name)),
        owners=owners,
        elsewhere={name: why for name, why in reasons.items() if why},
        rolled_out_by={
            **{group.uid: group.rolled_out_by for group in objects.deployments if group.rolled_out_by},
            **{cluster.uid: cluster.rolled_out_by for cluster in objects.clusters if cluster.rolled_out_by},
        },
        unread=objects.unread,
    )


def _is_of(machine: MachineObject, node: NodeObject) -> bool:
    """Whether the Machine is that of this Node. A name alone proves nothing: each cluster may have a `worker-1`."""
    return any(_proofs(machine, node))


def _proofs(machine: MachineObject, node: NodeObject) -> Iterator[bool]:
    yield node.labels.get(_OWNED_BY) == machine.uid
    if machine.node == node.name:
        yield machine.node_uid == node.uid
        # a different uid means a different Node, even if everything else matches
        if machine.node_uid in {"", node.uid}:
            yield machine.provider_id == node.provider_id != ""
            marks = node.annotations
            yield (marks.get(_NAMESPACE), marks.get(_MACHINE)) == (machine.namespace, machine.name)


def _owner_from_machine(machine: MachineObject, node: NodeObject) -> NodeOwner:
    if machine.api == MACHINE_CONTROLLER:
        skips = f"{_SKIP_EVICTION} on the Node" if _SKIP_EVICTION in node.annotations else ""
    else:
        skips = f"{SKIP_DRAIN} on the Machine" if machine.skips_drain else ""
    return NodeOwner(
        machine=str(machine),
        owner=machine.owner,
        deployment=machine.deployment,
        skips_drain=skips,
        drain_limit=machine.drain_limit,
    )


def _owner_from_node(node: NodeObject) -> NodeOwner | None:
    """The owner that the Node itself names: its Machine may be in another cluster's API, or not readable here."""
    marks = node.annotations
    machine = marks.get(_MACHINE) or marks.get(_OWNER_NAME)
    if machine:
        owner = f"{marks.get(_OWNER_KIND, 'Machine')}/{marks.get(_OWNER_NAME, machine)}"
        return NodeOwner(machine=f"{marks.get(_NAMESPACE, '?')}/{machine}", owner=owner, here=False)
    if node.labels.get(_OWNED_BY):
        return NodeOwner(machine=f"uid {node.labels[_OWNED_BY]}", owner="Machine", here=False)
    return None
