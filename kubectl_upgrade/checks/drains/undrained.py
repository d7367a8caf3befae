"""Checks the nodes whose kubelets restart under running pods, in any kind of plan.

A *trait* is a property of a pod, such as using a GPU. A *hazard* is a known behavior of a kubelet version that harms
pods with a certain trait when that kubelet starts.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on, merge_nodes
from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.model.cluster.kept_pods import PRESSURE_SECONDS, KeptPod, KubeletRestarts, PodTrait
from kubectl_upgrade.model.cluster.nodes import NodeObject, needs_drain
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.system import System
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.rules import hazards_between, may_skip_drain, rules_for
from kubectl_upgrade.rules.rule_types import Hazard
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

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
    reads=("nodes", "kept_pods"),
    on_nodes=("system",),
    at_kubelet_start=True,
)
def undrained_pods(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No known behavior of a kubelet harms a pod that keeps running while that kubelet starts.

    The rules of each minor version list such behavior. It blocks a minor upgrade with `--no-drain`, and is a warning in
    other plans. `--no-drain` also warns about what any restart of the kubelet can do: before v1.35, pods are not
    Ready until their probes have run again, and a failed read of a PersistentVolumeClaim can unmount a CSI volume
    (https://github.com/kubernetes/kubernetes/issues/120150).
    """
    if not facts.kept_pods or isinstance(facts.kept_pods, Unknown):
        return
    reset: set[str] = set()
    affected = _hazards(context.restarts_under_pods)
    for name, restarts in context.restarts_under_pods.items():
        if any((rules := rules_for(restart.after)) and rules.undrained.resets_readiness for restart in restarts):
            reset.add(name)
    minor = _with_new_minor(facts, context)
    for hazard, nodes in affected.items():
        if hazard.pods in _REJECTED_BY_SOME_RELEASES:
            continue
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


def _hazards(restarts: KubeletRestarts) -> dict[Hazard, set[str]]:
    """Each hazard in the rules → the nodes on which a restart has it."""
    alike = defaultdict[tuple[Version, Version], set[str]](set)
    for name, of_node in restarts.items():
        for restart in of_node:
            alike[restart.before, restart.after].add(name)
    affected = defaultdict[Hazard, set[str]](set)
    for (before, after), names in alike.items():
        for hazard in hazards_between(before, after):
            affected[hazard] |= names
    return affected


def _with_selinux(nodes: set[str], facts: Facts) -> set[str]:
    """Those of the nodes that may have SELinux. One that was not probed counts, unless the probed ones all lack it."""
    known = {name: host.system.selinux for name, host in facts.known_hosts.items() if isinstance(host.system, System)}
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
        "move the pods to other nodes; https://github.com/kubernetes/kubernetes/issues/138446",
    ),
    "revocable-gpu": (
        "the `systemctl daemon-reload` before a kubelet's restart takes GPUs from pods that got them without CDI",
        "enable CDI in NVIDIA's device plugin and recreate the pods; https://github.com/NVIDIA/nvidia-docker/issues/1730",
    ),
    "nvidia-gpu": (
        "`systemctl daemon-reload` may take GPUs from pods whose node has not reported whether they use CDI",
        "make the node reachable over ssh, and plan with --probe-workers all",
    ),
}
# the rules name these releases, with the same two texts
_REJECTED_BY_SOME_RELEASES: frozenset[PodTrait] = frozenset({"restarted-container-with-devices"})


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("nodes", "kept_pods", "pods", "volumes"),
)
def pod_readmission(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """A node is drained before a restart of its kubelet that would fail one of its pods.

    A kubelet that starts treats every pod as new, and fails those that it would not admit now, regardless of their
    PodDisruptionBudgets (https://github.com/kubernetes/kubernetes/issues/123980). Pods with devices have further
    hazards. The plan drains such a node even in a patch upgrade or a maintenance, and this check explains why. It
    blocks with `--no-drain`, and in `apply` if the plan lacks that drain. With a waiver, the node is not drained, and
    only the workloads that the plan lists may fail. A drain cannot protect the pods of DaemonSets, so they only get a
    warning. The check node-capacity covers pods that no longer fit.

    Under disk or PID pressure, a kubelet admits only critical pods, and under memory pressure no BestEffort pods
    (https://github.com/kubernetes/kubernetes/issues/83612). Pressure comes and goes, so that is only a warning.
    `apply` waits for it to end just before the restart, except in a rollback.
    """
    for what, _, pods in rejections(facts.kept_pods, context.averted_restarts):
        if evictable := [pod for pod in pods if pod.is_evictable]:
            yield _finding(evictable, Level.INFO, f"drained before the kubelet restarts, because {what}")
    under_pods = context.restarts_under_pods
    for what, _, pods in rejections(facts.kept_pods, {**under_pods, **context.averted_restarts}):
        if daemons := [pod for pod in pods if not pod.is_evictable]:
            yield _finding(
                daemons, Level.WARN, what, "check these pods of DaemonSets afterwards, and delete broken ones"
            )
    for what, fix, pods in rejections(facts.kept_pods, under_pods):
        if evictable := [pod for pod in pods if pod.is_evictable]:
            drain = "plan without --no-drain" if context.undrained else "create a new plan, which drains the node"
            finding = _finding(evictable, Level.BLOCKER, what, f"{drain}; or {fix}")
            yield replace(finding, losses=tuple(sorted({pod.workload for pod in evictable})))
    yield from _without_node(facts, context)
    yield from _pressure(facts, context, under_pods)


def rejecting_nodes(facts: Facts, restarts: KubeletRestarts) -> frozenset[str]:
    """The nodes on which one of these restarts would fail a pod that a drain can move."""
    reasons = rejections(facts.kept_pods, restarts)
    return frozenset(pod.node for _, _, pods in reasons for pod in pods if pod.is_evictable)


def rejections(kept: Maybe[Sequence[KeptPod]], restarts: KubeletRestarts) -> Iterator[tuple[str, str, list[KeptPod]]]:
    """Each reason why these restarts may fail pods, with its fix and those pods."""
    if not kept or isinstance(kept, Unknown):
        return
    for trait, (what, fix) in _REJECTIONS.items():
        yield what, fix, [pod for pod in kept if trait in pod.traits and pod.node in restarts]
    for hazard, nodes in _hazards(restarts).items():
        if hazard.pods in _REJECTED_BY_SOME_RELEASES:
            pods = [pod for pod in kept if hazard.pods in pod.traits and pod.node in nodes]
            yield hazard.what, f"{hazard.fix}; {hazard.source}", pods


def _without_node(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Report the pods that a drain would leave Pending because no node matches them.

    An upgrade leaves that to its drain forecast, so this only concerns plans that keep the version.
    """
    if not context.same_version or context.drains_all or isinstance(facts.pods, Unknown):
        return
    if any(node.provider_id for node in facts.nodes):
        return  # an autoscaler may add a node for it
    destinations = Destinations(facts.nodes, facts.volumes)
    labels = {node.name: node.labels for node in facts.nodes if node.name in context.also_drained}
    evicted = (pod for pod in facts.pods if pod.managed and pod.node in labels)
    unmatched = (pod for pod in evicted if not pod.placement.selects(pod.node, labels[pod.node]))
    if pods := [pod for pod in unmatched if not destinations.of(pod)]:
        message = "no node matches the nodeSelector or node affinity of these pods, so a drain leaves them Pending"
        finding = finding_on(
            sorted({pod.node for pod in pods}, key=natural_sort_key),
            Level.BLOCKER,
            f"{message}: {some_of(sorted(map(str, pods)), _NAMED)}",
            "restore the labels of their nodes, or change their workloads",
        )
        yield replace(finding, losses=tuple(sorted({pod.workload_name for pod in pods})))


@merge_nodes
def _pressure(facts: Facts, context: CheckContext, restarts: KubeletRestarts) -> Iterator[Finding]:
    """Warn about kubelets that would restart under pressure. No pods are named, as the kubelet is evicting them."""
    pods = () if isinstance(facts.kept_pods, Unknown) else facts.kept_pods
    exposed = {pod.node for pod in pods if pod.is_evictable and "under-pressure" in pod.traits and pod.node in restarts}
    outcome = f"`apply` waits up to {PRESSURE_SECONDS} s for it to end, then skips a worker or stops on a control plane"
    fix = f"free up resources first; {'a rollback does not wait for that' if context.rollback else outcome}"
    for node in facts.nodes:
        if node.name in exposed:
            message = f"a kubelet that restarts under {' and '.join(node.pressures)} fails running pods"
            yield Finding(Level.WARN, message, node.name, fix)


def _finding(pods: Sequence[KeptPod], level: Level, what: str, fix: str = "") -> Finding:
    nodes = sorted({pod.node for pod in pods}, key=natural_sort_key)
    return finding_on(nodes, level, f"{what}: {some_of(sorted(pod.name for pod in pods), _NAMED)}", fix)


def _findings(pods: list[KeptPod], blocking: set[KeptPod], what: str, fix: str) -> Iterator[Finding]:
    """A blocker for the `blocking` pods, and a warning for the others."""
    for level in (Level.BLOCKER, Level.WARN):
        if chosen := [pod for pod in pods if (pod in blocking) == (level is Level.BLOCKER)]:
            yield _finding(chosen, level, what, fix)


def _with_new_minor(facts: Facts, context: CheckContext) -> set[str]:
    """The nodes under --no-drain whose kubelet changes its minor version."""
    undrained = (node for node in facts.nodes if node.name in context.undrained)
    return {node.name for node in undrained if needs_drain(node.kubelet, context.target)}


def _kubelet_changes(
    nodes: Iterable[NodeObject], facts: Facts, context: CheckContext
) -> dict[tuple[Version, Version], list[str]]:
    """A kubelet's versions before and after a hop → the nodes on which the plan makes that change."""
    hops = set(context.versions)
    # an unfinished hop is completed at the version that its API servers have reached
    lines = {facts.effective_version.line, *(version.line for version in hops)}
    servers = (image_version(pod.image) for pod in facts.static_pods if pod.component == "kube-apiserver")
    hops |= {version for version in servers if version and version.line not in lines and version < context.target}
    changes = defaultdict[tuple[Version, Version], list[str]](list)
    for node in nodes:
        for change in pairwise((node.kubelet, *sorted(version for version in hops if version > node.kubelet))):
            changes[change].append(node.name)
    return changes
