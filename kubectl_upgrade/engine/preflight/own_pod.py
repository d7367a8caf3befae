"""Refuses a plan that would evict the pod in which `apply` itself runs."""

from functools import partial

from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.facts.shapes import PodShape
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import node_targets, stage_targets
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.traits import is_a, restarts_machine
from kubectl_upgrade.world import Json, World


async def require_client_outside(world: World, plan: Plan) -> None:
    """PreflightError if this process runs in a pod of the cluster, on a node that the plan drains or replaces."""
    if not world.pod_uid:
        return

    def own(pod: Json) -> Json | None:
        return pod if pod["metadata"]["uid"] == world.pod_uid else None

    find = partial(world.cluster.list_mapped, "/api/v1/pods", own, shape=PodShape)
    for pod in await retry_api(world.clock, find, PREFLIGHT_RETRY_SECONDS):
        node = pod["spec"].get("nodeName", "")
        if _is_emptied(plan, node):
            raise PreflightError(
                f"apply runs inside the cluster that it would drain: the plan would evict its own pod "
                f"{namespaced_name(pod)} from node {node}; nothing was changed",
                fix="run apply in another cluster, or on a machine outside this one",
                resumable=False,
            )


def _is_emptied(plan: Plan, node: str) -> bool:
    """Whether the plan drains, reboots or may replace this node.

    A plan does not list the nodes of its MachineDeployments, so any node that it does not name may be one of those.
    """
    if all(target.name != node for target in node_targets(plan)):
        return bool(plan.managed)
    return any(
        stage_target.target.name == node and stage_target.stage.has(is_a(DrainNode), restarts_machine)
        for stage_target in stage_targets(plan)
    )
