"""Each hop advances at most one minor version and starts where the previous one ends, and the steps reach `to`."""

from collections.abc import Iterator
from itertools import pairwise

from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.versions import (
    APISERVERS_MAY_DIFFER,
    CONTROLLER_MAY_LAG,
    KUBELET_MAY_LAG,
    Version,
    lag_problem,
)
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan, ResolvedStage
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.etcd import BackupEtcd, PullEtcd
from kubectl_upgrade.steps.traits import installs_kubelet_package
from kubectl_upgrade.steps.waits import WaitControlPlane
from kubectl_upgrade.text.formatting import some_of

# the names of components in `Step.CHANGES` → their names for operators
_CONTROL_PLANE = {
    "apiserver": "kube-apiserver",
    "controllerManager": "kube-controller-manager",
    "scheduler": "kube-scheduler",
}


def hops_lead_to_the_target(resolved: ResolvedPlan) -> Iterator[Problem]:
    """The hops lead from cluster.from to cluster.to without a gap."""
    cluster, hops = resolved.plan.cluster, resolved.plan.hops
    if not hops:
        if cluster.from_ != cluster.to:
            message = f"no hop leads from {cluster.from_} to {cluster.to}"
            yield Problem(("hops",), message, "fix the blockers under preflight, then plan again")
        return
    if hops[0].from_ != cluster.from_:
        yield Problem(
            ("hops", 0, "from"), f"the first hop starts at {hops[0].from_}, but the cluster is at {cluster.from_}"
        )
    for index, (before, after) in enumerate(pairwise(hops), start=1):
        if after.from_ != before.to:
            yield Problem(("hops", index, "from"), f"{after.from_} is not {before.to}, where the previous hop ends")
    if hops[-1].to != cluster.to:
        yield Problem(
            ("hops", len(hops) - 1, "to"), f"the last hop ends at {hops[-1].to}, but cluster.to is {cluster.to}"
        )


def steps_reach_the_target(resolved: ResolvedPlan) -> Iterator[Problem]:
    """After the last step, every control plane runs cluster.to with its kubelet, and so does every worker that the last
    hop starts to upgrade or to roll back. Other workers may be left for another plan.
    """
    for hop in resolved.hops[-1:]:
        if hop.hop.is_maintenance:
            return
        versions = _final_versions(resolved, hop)
        for component in (*_CONTROL_PLANE.values(), "kubelet"):
            wrong = [(node, version) for (node, name), version in versions.items() if name == component]
            wrong = [(node, version) for node, version in wrong if not hop.hop.is_reached(version)]
            if wrong:
                nodes = some_of([node for node, _ in wrong])
                message = f"the steps leave {component} at {wrong[0][1]} on {nodes}, so they do not reach {hop.hop.to}"
                yield Problem((*hop.where, "to"), message, "restore the steps that were changed, or plan again")


def _final_versions(resolved: ResolvedPlan, hop: ResolvedHop) -> dict[tuple[str, str], Version]:
    """(node, component) → its version after this hop, for control planes and for the workers that the hop changes."""
    versions: dict[tuple[str, str], Version] = {}
    for node in resolved.plan.control_planes:
        running = node.versions.apiserver, node.versions.controller_manager, node.versions.scheduler
        versions |= {(node.name, name): version for name, version in zip(_CONTROL_PLANE.values(), running, strict=True)}
        versions[node.name, "kubelet"] = hop.kubelets[node.name]
    for stage, _, step in hop.steps(Step):
        version = getattr(step, "version", None)
        if not isinstance(version, Version) or step.NON_DISRUPTIVE:
            continue
        for worker in stage.workers:
            versions.setdefault((worker.name, "kubelet"), hop.kubelets[worker.name])
        for name in (_CONTROL_PLANE.get(pin, pin) for pin in step.CHANGES):
            versions |= {(node.name, name): version for node in stage.targets if (node.name, name) in versions}
    return versions


def rollback_steps_name_the_target(resolved: ResolvedPlan) -> Iterator[Problem]:
    """The steps of a rollback install, restore and wait for the version that it returns to. Control planes may only be
    expected at the newer version until the first one is restored.
    """
    restored = False
    for stage, index, step in resolved.steps(Step):
        restored = restored or ("apiserver" in step.CHANGES and bool(stage.control_planes))
        field = "before" if isinstance(step, BackupEtcd) else "version"
        is_newer = getattr(step, field, None) == stage.hop.from_
        if is_newer and (restored or not isinstance(step, WaitControlPlane)):
            message = f"{step.NAME} refers to {stage.hop.from_}, but this rollback returns to {stage.hop.to}"
            yield Problem(stage.at(index, "with", field), message, f"set it to {stage.hop.to}")


def hops_are_single_minors(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A hop advances at most one minor version, because kubeadm cannot skip one. If all control planes are already at
    the target, the plan only upgrades kubelets, which may skip versions. A maintenance hop must be the only hop.
    """
    at_target = _control_planes_at_target(resolved.plan)
    for index, hop in enumerate(resolved.plan.hops):
        if hop.is_maintenance and len(resolved.plan.hops) == 1:
            continue
        if not hop.from_ < hop.to:
            yield Problem(("hops", index, "to"), f"{hop.to} is not newer than {hop.from_}")
        elif hop.to.minors_above(hop.from_) > 1 and not (at_target and hop.to == resolved.plan.cluster.to):
            message = f"the hop from {hop.from_} to {hop.to} spans {hop.to.minors_above(hop.from_)} minor versions"
            yield Problem(("hops", index, "to"), message, "add a hop for each minor version")


def _control_planes_at_target(plan: Plan) -> bool:
    node_versions = [node.versions for node in plan.control_planes]
    return {
        v for versions in node_versions for v in (versions.apiserver, versions.controller_manager, versions.scheduler)
    } == {plan.cluster.to}


def control_planes_are_in_reach(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Every control-plane component is at a version that kubeadm can upgrade to that of the first hop."""
    for hop in resolved.hops[:1]:
        for index, node in enumerate(resolved.plan.control_planes):
            for name, may_lag in (
                ("apiserver", APISERVERS_MAY_DIFFER),
                ("controller_manager", CONTROLLER_MAY_LAG),
                ("scheduler", CONTROLLER_MAY_LAG),
            ):
                version: Version = getattr(node.versions, name)
                where: Where = ("controlPlanes", index, "versions", camel(name))
                problem = lag_problem(name.replace("_", "-"), version, hop.hop.to, may_lag)
                if problem or version > hop.hop.to:
                    yield Problem(
                        where, problem or f"{version} is newer than {hop.hop.to}, the target of the first hop"
                    )
                elif hop.hop.is_maintenance and version != hop.hop.to:
                    message = f"{version} is not {hop.hop.to}, the version that this maintenance plan keeps"
                    yield Problem(where, message, "finish the upgrade first")


def steps_name_the_hop(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Steps refer to the hop's `to` version. Those that only replace etcd refer to its `from`, and so does the
    version whose images a cleanup keeps.
    """
    for stage in resolved.stages:
        before = stage.stage.steps_of(PullEtcd, ReplaceEtcd)
        for where, field, version in stage.versions():
            is_from = before or field == "keep_images_from"
            wanted, how = (stage.hop.from_, "from") if is_from else (stage.hop.to, "to")
            if version != wanted:
                yield Problem(where, f"{version} is not {wanted}, this hop's `{how}` version")


def kubelets_keep_up(resolved: ResolvedPlan) -> Iterator[Problem]:
    """No kubelet is downgraded or falls too far behind the API servers. Kubelets may skip minor versions, because the
    version skew policy only limits how far behind they are.
    """
    for hop in resolved.hops:
        for stage in hop.stages:
            yield from _kubelet_downgrades(hop, stage)
        for kubelet, name in {version: name for name, version in hop.kubelets.items()}.items():
            problem = lag_problem(f"{name}: kubelet", kubelet, hop.hop.to, KUBELET_MAY_LAG)
            if problem:
                yield Problem((*hop.where, "to"), problem, "upgrade that node's kubelet in an earlier hop")


def _kubelet_downgrades(hop: ResolvedHop, stage: ResolvedStage) -> Iterator[Problem]:
    to = stage.hop.to
    for index, _ in stage.steps_that(installs_kubelet_package):
        versions = {hop.kubelets[target.name] for target in stage.targets if target.name in hop.kubelets}
        for kubelet in sorted(versions):
            if kubelet > to:
                yield Problem(stage.at(index), f"a kubelet at {kubelet} would be downgraded to {to}")
