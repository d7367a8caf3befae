"""Checks the nodes whose kubelets are upgraded under running pods: with `--no-drain`, and in a patch upgrade."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.kept_pods import KeptPod, PodTrait
from kubectl_upgrade.model.nodes import NodeObject, needs_drain
from kubectl_upgrade.model.system import System
from kubectl_upgrade.model.text import natural_sort_key, several, some_of
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.rules import hazards_between, may_skip_drain, rules_for
from kubectl_upgrade.rules.rule_types import Hazard

_NAMED = 10


@Check(levels=(Level.BLOCKER,), reads=("nodes", "kubeadm_config", "static_pods"), mandatory=True, only_upgrades=True)
def undrained_hops(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """With `--no-drain`, each kubelet makes only upgrades that have been tested under running pods.

    Kubernetes does not test them, and the kubelet of v1.31 restarted every container that it took over
    (https://github.com/kubernetes/kubernetes/issues/129385). Only upgrades to the next minor version are tested, so a
    plan with several hops upgrades these kubelets in each one.
    """
    undrained = (node for node in facts.nodes if node.name in context.undrained)
    for (before, to), names in _kubelet_changes(undrained, facts, context).items():
        if may_skip_drain(before, to):
            continue
        fix = "plan this upgrade without --no-drain"
        if to.minors_above(before) > 1:
            fix += "; a policy can set `drain: true` for a pool of only these nodes"
        message = f"--no-drain is not tested for an upgrade of the kubelet from {before.line} to {to.line}"
        yield finding_on(names, Level.BLOCKER, message, fix)


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("nodes", "kubeadm_config", "static_pods", "kept_pods"),
    on_nodes=("system",),
    only_upgrades=True,
)
def undrained_pods(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No known behavior of the new kubelet harms a pod that keeps running while the kubelet is replaced.

    The rules of each minor version list such behavior. It blocks a minor upgrade with `--no-drain`, and is a warning in
    a patch upgrade. `--no-drain` also warns about what any restart of the kubelet can do: before v1.35, pods are not
    Ready until their probes have run again, and a failed read of a PersistentVolumeClaim can unmount a CSI volume
    (https://github.com/kubernetes/kubernetes/issues/120150).
    """
    if not facts.kept_pods or isinstance(facts.kept_pods, Unknown):
        return
    affected = defaultdict[Hazard, set[str]](set)
    reset: set[str] = set()
    for (before, to), names in _kubelet_changes(context.upgraded_under_pods(facts.nodes), facts, context).items():
        for hazard in hazards_between(before, to):
            affected[hazard].update(names)
        if (rules := rules_for(to)) and rules.undrained.resets_readiness:
            reset.update(names)
    minor = _with_new_minor(facts, context)
    for hazard, nodes in affected.items():
        possible = _with_selinux(nodes, facts) if hazard.pods == "selinux-volume" else nodes
        pods = [pod for pod in facts.kept_pods if hazard.pods in pod.traits and pod.node in possible]
        yield from _findings(
            pods, {pod for pod in pods if pod.node in minor}, hazard.what, f"{hazard.fix}; {hazard.source}"
        )

    # no pod names: they change with every rollout, and the plan would change with them
    effects = []
    if count := sum("probes" in pod.traits and pod.node in minor and pod.node in reset for pod in facts.kept_pods):
        effects.append(f"{several(count, 'pod')} with probes may not be Ready for one probe period")
    if count := sum("csi-volume" in pod.traits and pod.node in minor for pod in facts.kept_pods):
        effects.append(f"{several(count, 'pod')} with CSI volumes may lose a mount if the API server fails meanwhile")
    if effects:
        message = f"when their kubelet restarts, {', and '.join(effects)}"
        yield Finding(Level.WARN, message, fix="check these applications after the upgrade, or plan without --no-drain")


def _with_selinux(nodes: set[str], facts: Facts) -> set[str]:
    """A node that was not probed may have it, unless all that were do not."""
    known = {
        name: host.system.selinux
        for name, host in facts.hosts.items()
        if isinstance(host, HostFacts) and isinstance(host.system, System)
    }
    presumed = not nodes & known.keys() or any(known.values())
    return {name for name in nodes if known.get(name, presumed)}


# trait → why the kubelet fails such a pod, and the fix
_REJECTIONS: dict[PodTrait, tuple[str, str]] = {
    "unmatched-node": (
        "a restarted kubelet fails pods whose nodeSelector or node affinity no longer matches their node",
        "restore the node's labels, or delete the pods so that they are scheduled again",
    ),
    "untolerated-taint": (
        "a restarted kubelet fails pods that do not tolerate a NoExecute taint of their node",
        "remove the taint, or add a toleration to the pods",
    ),
    "stopped-container-with-devices": (
        "a restarted kubelet fails pods in which a container with a device is not running, such as an init container",
        "expect them to be replaced, or drain their nodes; https://github.com/kubernetes/kubernetes/issues/138446",
    ),
}


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes", "kept_pods"), only_upgrades=True, waiver_destroys=True)
def pod_readmission(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The new kubelet admits the pods that keep running on its node.

    A kubelet that starts treats every pod as new, and fails those that it would not admit now, regardless of their
    PodDisruptionBudgets (https://github.com/kubernetes/kubernetes/issues/123980). That blocks a minor upgrade with
    `--no-drain`, and is a warning in a patch upgrade, unless the pod has state in a local volume that `--may-lose` does
    not name. A waiver covers only the workloads that the plan lists. The check node-capacity covers pods that no longer
    fit.
    """
    if not facts.kept_pods or isinstance(facts.kept_pods, Unknown):
        return
    minor = _with_new_minor(facts, context)
    for trait, (what, fix) in _REJECTIONS.items():
        pods = [pod for pod in facts.kept_pods if trait in pod.traits]
        at_risk = {pod for pod in pods if pod.has_local_state and not context.consent.covers(pod.workload, pod.name)}
        blocking = at_risk | {pod for pod in pods if pod.node in minor}
        losses = tuple(sorted({pod.workload for pod in blocking}))
        for finding in _findings(pods, blocking, what, fix):
            yield replace(finding, losses=losses) if finding.level is Level.BLOCKER else finding


def _findings(pods: list[KeptPod], blocking: set[KeptPod], what: str, fix: str) -> Iterator[Finding]:
    """A blocker for the `blocking` pods, and a warning for the others."""
    for level in (Level.BLOCKER, Level.WARN):
        if chosen := sorted(pod for pod in pods if (pod in blocking) == (level is Level.BLOCKER)):
            nodes = sorted({pod.node for pod in chosen}, key=natural_sort_key)
            yield finding_on(nodes, level, f"{what}: {some_of([pod.name for pod in chosen], _NAMED)}", fix)


def _with_new_minor(facts: Facts, context: CheckContext) -> set[str]:
    undrained = (node for node in facts.nodes if node.name in context.undrained)
    return {node.name for node in undrained if needs_drain(node.kubelet, context.target)}


def _kubelet_changes(
    nodes: Iterable[NodeObject], facts: Facts, context: CheckContext
) -> dict[tuple[Version, Version], list[str]]:
    """A kubelet's versions before and after a hop → the nodes on which the plan makes that change."""
    hops = {*context.intermediate_versions, context.target}
    # an unfinished hop is completed at the version that its API servers have reached
    lines = {facts.goes_on_from.line, *(version.line for version in hops)}
    servers = (image_version(pod.image) for pod in facts.static_pods if pod.component == "kube-apiserver")
    hops |= {version for version in servers if version and version.line not in lines and version < context.target}
    changes = defaultdict[tuple[Version, Version], list[str]](list)
    for node in nodes:
        for change in pairwise((node.kubelet, *sorted(version for version in hops if version > node.kubelet))):
            changes[change].append(node.name)
    return changes
