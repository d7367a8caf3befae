"""Adds the stage that uploads a downloads directory."""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, Stage, planned_steps
from kubectl_upgrade.planner.order.base import on_all_nodes
from kubectl_upgrade.steps.software.uploads import UploadFiles


def with_uploads(hops: tuple[Hop, ...], digest: str, nodes: int) -> tuple[Hop, ...]:
    """Start each hop with an upload stage, unless `digest` is empty. `nodes` is the cluster's size.

    The stage targets all nodes, because kube-proxy is also upgraded where the kubelet is not.
    """
    if not digest:
        return hops

    def stage(hop: Hop) -> Stage:
        steps = planned_steps(UploadFiles(version=hop.to, digest=digest))
        return on_all_nodes(UploadFiles.NAME, nodes, steps)

    return tuple(replace(hop, stages=(stage(hop), *hop.stages)) for hop in hops)
