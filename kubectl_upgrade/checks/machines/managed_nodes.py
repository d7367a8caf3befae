"""Checks of nodes that Cluster API or machine-controller manages as Machines, and replaces instead of upgrading."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.machines import DeploymentObject, Machines
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG
from kubectl_upgrade.text.formatting import several, some_of


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes", "machines"), mandatory=True)
def managed_control_plane(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """The control plane nodes are not managed by a controller, so kubeadm can upgrade them in place.

    Cluster API replaces the nodes of a control plane that it manages when their version differs from the one in its own
    objects. If kubeadm upgraded such nodes anyway, the next rollout would revert them to the old version
    (https://cluster-api.sigs.k8s.io/tasks/upgrading-clusters).
    """
    for node in facts.control_planes:
        owner = facts.machines.owners.get(node.name)
        if owner is None:
            continue
        if owner.here and owner.owner == "none":
            message = (
                f"this node is the Machine {owner.machine}, which no controller replaces; the version in the Machine "
                "object is not updated"
            )
            yield Finding(Level.WARN, message, node=node.name)
        else:
            where = "" if owner.here else " (in the management cluster)"
            yield Finding(
                Level.BLOCKER,
                f"this node is the Machine {owner.machine} of {owner.owner}, so Cluster API manages this control plane",
                node=node.name,
                fix=f"upgrade it with Cluster API{where}: change the version of {owner.owner}, or of its Cluster's "
                "topology",
            )


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes", "machines"),
    all_nodes=True,
    only_upgrades=True,
    partly_mandatory=True,
)
def machine_deployments(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every MachineDeployment in the plan can roll out, and no Machine is left at the old version.

    Nodes of Cluster API (cluster.x-k8s.io) and of machine-controller (cluster.k8s.io, used by KubeOne) are replaced,
    never upgraded in place. A paused MachineDeployment accepts a new version but does not roll it out
    (https://cluster-api.sigs.k8s.io/developer/providers/contracts/cluster, pausing), and one with the OnDelete strategy
    waits until you delete its Machines. A management cluster also contains the MachineDeployments of other clusters,
    which are never changed: a MachineDeployment is upgraded only if a Machine of its Cluster is verified to be a Node
    of this cluster. It counts as upgraded only when the kubelets of its Machines have the target version.
    """
    machines = facts.machines
    for line in machines.unread:
        message = (
            "could not determine which workers are Machines, which must be replaced instead of upgraded in place: "
            f"{line}"
        )
        yield Finding(
            Level.BLOCKER,
            message,
            fix="grant the permissions that `kubectl upgrade-cp rbac` prints, or fix the error shown",
        )
    for deployment in machines.groups:
        yield from _deployment(deployment, context)
    for name, why in machines.elsewhere.items():
        yield Finding(Level.INFO, f"{name} is not upgraded: {why}")
    yield from _not_replaced(facts, machines, context)


def _deployment(group: DeploymentObject, context: CheckContext) -> Iterator[Finding]:
    if group.version is None:
        message = f"{group.kind} {group} has no Kubernetes version, so it is not upgraded"
        yield Finding(Level.WARN, message, fix="set its version, then plan again")
        return
    if not group.is_behind(context.target):
        return
    if group.paused:
        message = (
            f"{group.kind} {group} at {group.version} is paused by {group.paused}, so its Machines would not be "
            "replaced"
        )
        yield Finding(Level.BLOCKER, message, fix="unpause it, or waive machine-deployments to skip it")
        return
    if group.version == context.target:
        old = group.describe_kubelets([name for name, kubelet in group.kubelets.items() if kubelet < context.target])
        waits = group.replaces_machines and group.uid not in context.skipped_rollouts
        yield Finding(
            Level.WARN,
            f"{group.kind} {group} already specifies {group.version}, but these Nodes run an older kubelet: {old}",
            fix="apply waits until they have been replaced" if waits else "this plan does not replace them",
        )
    elif group.kind == "MachinePool":
        if group.uid not in context.skipped_rollouts:
            yield Finding(
                Level.WARN,
                f"MachinePool {group} also gets the new version from its topology, and apply waits until its "
                f"infrastructure provider has replaced {several(len(group.kubelets), 'Node')}",
                fix="check that the provider replaces instances when the version changes, and drains them first",
            )
    else:
        yield from _strategy(group)


def _strategy(group: DeploymentObject) -> Iterator[Finding]:
    if group.strategy == "OnDelete":
        message = (
            f"MachineDeployment {group} uses the OnDelete strategy: its version is updated, but its Machines are not "
            "replaced"
        )
        yield Finding(Level.WARN, message, fix="delete its Machines one at a time after the run has finished")
    elif group.strategy != "RollingUpdate":
        message = f"MachineDeployment {group} has the unknown strategy {group.strategy}, so it is not upgraded"
        yield Finding(Level.WARN, message, fix="upgrade it manually")
    elif not group.rollout.done:
        message = f"MachineDeployment {group} has not finished its last rollout: {group.rollout}"
        yield Finding(
            Level.WARN,
            message,
            fix="wait for that rollout to finish first: whatever is blocking it will also block the upgrade",
        )


def _not_replaced(facts: Facts, machines: Machines, context: CheckContext) -> Iterator[Finding]:
    """Nodes of Machines that no MachineDeployment of this cluster replaces."""
    rolling = {group.uid for group in machines.groups if group.replaces_machines}
    by_owner: dict[str, list[str]] = {}
    for node in facts.workers:
        owner = machines.owners.get(node.name)
        if owner is None or owner.deployment in rolling or node.kubelet >= context.target:
            continue
        lag = context.target.minors_above(node.kubelet)
        if lag > KUBELET_MAY_LAG:
            message = (
                f"this plan does not replace the node's Machine, so its kubelet {node.kubelet} would be {lag} minor "
                "versions behind"
            )
            fix = f"replace it through {owner.owner}; a kubelet may be at most {KUBELET_MAY_LAG} minor versions behind"
            yield Finding(Level.BLOCKER, message, node=node.name, fix=fix, waivable=False)
        elif not owner.deployment:
            where = "" if owner.here else ", which has no Machine in this cluster's API"
            by_owner.setdefault(f"{owner.owner}{where}", []).append(node.name)
    for owner_text, names in by_owner.items():
        message = f"not upgraded: {some_of(names)}, managed by {owner_text}"
        yield Finding(Level.WARN, message, fix="upgrade these nodes in the cluster that manages their Machines")
