"""Connections are held only where clients have no other API server."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.steps.restart import OneRestart


def only_a_single_apiserver_holds_connections(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A held client would not fail over, and the hold deletes a key that an external etcd must keep."""
    if resolved.plan.may_hold_connections:
        return
    for stage, index, step in resolved.steps(OneRestart):
        if step.hold_connections:
            message = "holdConnections requires a single control plane with stacked etcd"
            yield Problem(stage.at(index), message, "remove holdConnections from this step")
