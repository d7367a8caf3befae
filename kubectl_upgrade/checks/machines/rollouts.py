"""Checks that the rollouts of Machines can finish, and how their controllers will drain the nodes."""

from collections.abc import Collection, Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.facts.machines.objects import SKIP_CHECKS
from kubectl_upgrade.model.cluster.machines import (
    ClusterObject,
    ControlPlaneObject,
    DeploymentObject,
    DrainLimit,
    RefusedPatch,
    image_field,
)
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import duration, some_of


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("machines",), only_upgrades=True)
def machine_rollouts(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """MachineDeployments and topologies accept the new version, and their rollouts can finish.

    Rollouts come last, so a failure there leaves the control plane upgraded and the workers not. This check sends the
    version patch as a dry run. It also finds machine images that pin the kubelet, topologies that would wait for
    Machines that nothing replaces, and control plane objects that keep Cluster API from creating newer Machines
    (https://cluster-api.sigs.k8s.io/tasks/experimental-features/machineset-preflight-checks).
    """
    machines = facts.machines
    yield from (_refused(patch) for patch in machines.refused if patch.uid not in context.skipped_rollouts)
    for group in machines.rolling(context.target, context.skipped_rollouts):
        if group.wrong_kubelets:
            yield _pinned(group, context.target)
        cluster = machines.cluster_of(group)
        if cluster and cluster.control_plane and group.kind == "MachineDeployment" and group.rollout.wanted:
            yield from _control_plane(group, cluster.control_plane, context.target)
    for cluster in machines.topologies:
        if not cluster.paused and cluster.uid not in context.skipped_rollouts:
            members = [member for member in machines.members(cluster) if member.is_behind(context.target)]
            yield from _second_hop(cluster, members, context)
            yield from _queued(cluster, members, context.target)


def _refused(patch: RefusedPatch) -> Finding:
    change = f"setting {patch.subject} to {patch.version}"
    if patch.outcome == "untested":
        return Finding(
            Level.WARN,
            f"could not test {change} with a dry run: {patch.response}",
            fix="apply repeats the dry run before it starts",
        )
    if patch.outcome == "too-early":
        return Finding(
            Level.WARN,
            f"{change} is refused for now, apparently until the control plane is upgraded: {patch.response}",
            fix="nothing, if that is the only reason: apply upgrades the control plane first",
        )
    return Finding(
        Level.BLOCKER,
        f"a dry run of {change} was refused: {patch.response}",
        fix="correct what the response names; waive machine-rollouts if upgrading the control plane resolves it",
    )


def _pinned(group: DeploymentObject, target: Version) -> Finding:
    """The finding for Machines whose image has another kubelet than their template specifies.

    If the version is still to be changed, the provider may choose another image, so this is only a warning.
    """
    return Finding(
        Level.BLOCKER if group.version == target else Level.WARN,
        f"MachineDeployment {group} specifies {group.version}, but Machines from its current template run another "
        f"kubelet: {group.describe_kubelets(group.wrong_kubelets)}",
        fix=f"once the control plane is at {target}, choose a machine image with that kubelet in "
        f"{image_field(group.api)}",
    )


def _control_plane(group: DeploymentObject, plane: ControlPlaneObject, target: Version) -> Iterator[Finding]:
    """Report a Cluster's control plane object that would keep Cluster API from creating the new Machines.

    A topology updates its control plane object itself. machine-drains reports an unreadable one.
    """
    stuck = f"Cluster API would create no {target} Machine for MachineDeployment {group}"
    if not plane.exists and "All" not in group.skipped_checks:
        yield Finding(
            Level.BLOCKER,
            f"{stuck}, because its Cluster's controlPlaneRef names {plane}, which does not exist",
            fix="create that object (see `kubectl upgrade-cp explain guides/workers/machinedeployments`)",
        )
    elif plane.version and target.minors_above(plane.version) > 0 and group.skew_checks and not group.topology:
        checks = ",".join((*group.skipped_checks, *group.skew_checks))
        yield Finding(
            Level.BLOCKER,
            f"{stuck} while spec.version of {plane} is {plane.version}, and this plan does not change that object",
            fix=f"skip that comparison: `kubectl -n {group.namespace} annotate --overwrite "
            f"machinedeployments.cluster.x-k8s.io {group.name} {SKIP_CHECKS}={checks}`; or waive machine-rollouts if "
            "something else updates the object",
        )


def _second_hop(
    cluster: ClusterObject, members: Sequence[DeploymentObject], context: CheckContext
) -> Iterator[Finding]:
    """Report the members of a topology that would not roll out the last intermediate version.

    The Cluster's webhook refuses a new version until all members have rolled out the previous one.
    """
    stop = max(context.intermediate_versions, default=None)
    if stop is None or cluster.topology is None or cluster.topology > stop:
        return
    for member in members:
        if member.is_behind(stop) and (member.paused or (member.strategy == "OnDelete" and member.kubelets)):
            yield Finding(
                Level.BLOCKER,
                f"Cluster {cluster} would refuse {context.target} until {member.kind} {member} has rolled out {stop}, "
                f"but it {'is paused' if member.paused else 'uses the OnDelete strategy'}",
                fix=f"{'unpause it' if member.paused else 'use RollingUpdate'}, or plan one minor version at a time "
                "and replace its Machines in between",
            )


def _queued(cluster: ClusterObject, members: Sequence[DeploymentObject], target: Version) -> Iterator[Finding]:
    """Report the first MachineDeployment that would wait forever behind paused or OnDelete ones.

    A MachineDeployment counts against the topology's upgrade concurrency until its last old Machine is gone.
    """
    by_name = {(member.kind, member.topology_name): member for member in members if member.kind == "MachineDeployment"}
    unfinished: list[str] = []
    for member in (by_name[key] for key in cluster.workers if key in by_name and key not in cluster.deferred):
        if len(unfinished) >= cluster.concurrency and member.version != target and not member.paused:
            yield Finding(
                Level.BLOCKER,
                f"Cluster {cluster} would not upgrade MachineDeployment {member} before {some_of(unfinished)}, whose "
                "Machines are not replaced automatically",
                fix="list paused and OnDelete MachineDeployments last in the topology, or raise the Cluster's "
                "annotation topology.cluster.x-k8s.io/upgrade-concurrency",
            )
            return
        if member.kubelets and not member.replaces_machines:
            unfinished.append(str(member))


@Check(levels=(Level.WARN, Level.INFO), reads=("machines", "pods", "budgets"), only_upgrades=True)
def machine_drains(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The controllers that replace Machines drain their nodes, and respect PodDisruptionBudgets.

    machine-controller abandons a drain after two hours by default, and Cluster API after the Machine's drain timeout.
    They then delete the Machine with its remaining pods. An annotation can turn the drain off, and Cluster API never
    drains unless its Cluster has control plane Machines or an externally managed control plane
    (https://cluster-api.sigs.k8s.io/tasks/automated-machine-management/machine_deletions).
    """
    machines = facts.machines
    for group in machines.deployments:
        if group.paused or not group.is_behind(context.target) or group.uid in context.skipped_rollouts:
            continue
        if cluster := machines.cluster_of(group):
            yield from _undrained(group, cluster)
        owners = {name: machines.owners[name] for name in sorted(group.kubelets)}
        if skipping := [name for name, owner in owners.items() if owner.skips_drain]:
            yield Finding(
                Level.WARN,
                f"MachineDeployment {group} deletes {some_of(skipping)} without a drain, because of the annotation "
                + owners[skipping[0]].skips_drain,
                fix="remove the annotation, or expect all pods of such a node to stop at once",
            )
        limits = {
            name: owner.drain_limit for name, owner in owners.items() if owner.drain_limit and not owner.skips_drain
        }
        if limits:
            yield _forced(group, min(limits.values(), key=lambda limit: limit.seconds), _held(facts, limits))


def _undrained(group: DeploymentObject, cluster: ClusterObject) -> Iterator[Finding]:
    """Warn if Cluster API would replace the Machines without a drain, or if that cannot be checked.

    See isDeleteNodeAllowed in Cluster API's core/reconcilers/machine.
    """
    plane = cluster.control_plane
    if plane and plane.unread:
        yield Finding(
            Level.WARN,
            f"could not check whether Cluster API will drain and replace the Machines of MachineDeployment {group}, "
            f"because {plane} cannot be read: {plane.unread}",
            fix=f"grant the permission to get that object ({plane.group}) in the namespace {cluster.namespace}",
        )
    elif not cluster.has_control_plane_machines and not (plane and plane.external):
        why = "its Cluster has no controlPlaneRef"
        if plane:
            why = f"{plane} {'is not externally managed' if plane.exists else 'does not exist'}"
        yield Finding(
            Level.WARN,
            f"Cluster API replaces the Machines of MachineDeployment {group} without draining or deleting their Nodes, "
            f"because {why}",
            fix="point the Cluster's controlPlaneRef at an object whose status.externalManagedControlPlane is true "
            "(see `kubectl upgrade-cp explain guides/workers/machinedeployments`), "
            "or drain and delete the Nodes yourself",
        )


def _held(facts: Facts, nodes: Collection[str]) -> list[str]:
    """The workloads on these nodes whose PodDisruptionBudget currently allows no eviction."""
    if isinstance(facts.pods, Unknown) or isinstance(facts.budgets, Unknown):
        return []
    pdbs = {(pdb.namespace, pdb.name): pdb for pdb in facts.budgets}
    pods = (pod for pod in facts.pods if pod.node in nodes)
    return sorted({pod.workload for pod in pods if any(pdbs[pod.namespace, name].holds(pod) for name in pod.budgets)})


def _forced(group: DeploymentObject, limit: DrainLimit, held: Sequence[str]) -> Finding:
    message = (
        f"if a drain in MachineDeployment {group} takes longer than {duration(limit.seconds)} ({limit.setting}), the "
        "Machine is deleted regardless of PodDisruptionBudgets"
    )
    if not held:
        return Finding(Level.INFO, message)
    return Finding(
        Level.WARN,
        f"{message}; this would affect {some_of(held)}",
        fix="let their PodDisruptionBudgets allow an eviction, or raise that limit",
    )
