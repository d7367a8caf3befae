"""Chooses the Deployments that `--surge` keeps available during drains, and names those that it cannot."""

from collections.abc import Iterator
from dataclasses import replace

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.model.cluster.workloads import SingleReplica
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of

_NAMED = 10


@Check(levels=(Level.WARN,), reads=("nodes", "pods", "volumes", "single_replicas"), all_nodes=True)
def single_replicas(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """With `--surge`, every Deployment with one replica stays available while its node is drained.

    A drain evicts a pod first, and its replacement starts afterwards. `--surge` reverses that order with a rolling
    restart (https://kubernetes.io/docs/concepts/workloads/controllers/deployment/#rolling-update-deployment). This
    check names the Deployments that cannot run two pods or that something else manages. They are evicted as usual.
    """
    left_alone: dict[str, list[str]] = {}
    for deployment in drained_single_replicas(facts, context):
        if deployment.obstacle:
            left_alone.setdefault(deployment.obstacle, []).append(deployment.name)
    for obstacle, names in left_alone.items():
        yield Finding(
            Level.WARN,
            f"--surge skips Deployment {some_of(names, _NAMED)}: {obstacle}",
            fix="expect downtime while its pod is evicted and replaced",
        )


def drained_single_replicas(facts: Facts, context: CheckContext) -> Iterator[SingleReplica]:
    """The Deployments whose only pod is on a node that the plan drains."""
    if not facts.single_replicas or isinstance(facts.pods, Unknown):
        return
    drained = {node.name for node in context.drained(facts.nodes)}
    pods = {pod.deployment: pod for pod in facts.pods if pod.node in drained}
    destinations = Destinations(facts.nodes, facts.volumes)
    for deployment in facts.single_replicas:
        if pod := pods.get(deployment.name):
            if pod.node in context.replaced:
                yield replace(deployment, obstacle="its node is a Machine, which its own controller drains")
                continue
            stuck = not deployment.obstacle and destinations.cannot_move(pod)
            yield replace(deployment, obstacle="no other node can run it") if stuck else deployment
