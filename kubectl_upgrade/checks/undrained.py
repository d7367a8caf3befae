"""Checks the nodes whose kubelets are upgraded under running pods: with `--no-drain`, and in a patch upgrade."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.rules import may_skip_drain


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
