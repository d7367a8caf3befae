"""Reads how far one cluster is with its plan, from that cluster alone.

This serves a *wave*: a set of clusters that one command upgrades. A *campaign* is the name, from --campaign, under
which their runs record their state.
"""

from collections.abc import Sequence
from dataclasses import replace

from kubectl_upgrade.engine.campaigns.campaign import ClusterState, read_campaign_state
from kubectl_upgrade.engine.preflight.examine import require_planned_cluster
from kubectl_upgrade.engine.remote.fences import available_run_records
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.api_reachable import STATUS_SECONDS
from kubectl_upgrade.engine.run_state.retry import retry_api, unanswered
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import AccessError, ApiError, PlanError, UpgradeError
from kubectl_upgrade.model.names import NAMESPACE, PREPARE_RUN_ID
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.stages.targets import left_behind, rolled_out
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.world import World


async def cluster_state(world: World, plan: Plan, campaign: str = "") -> ClusterState:
    """Read the state of this plan. Changes nothing. `campaign`: count only that campaign's runs as the plan's own."""
    try:
        namespace = await retry_api(world.clock, lambda: world.cluster.get(NAMESPACE), STATUS_SECONDS)
        try:
            require_planned_cluster(plan, namespace["metadata"]["uid"])
        except PlanError as error:
            return ClusterState(state="invalid", message=error.message)
        return await _from_api(world, plan, campaign)
    except AccessError as error:
        run = await _run_in_fences(world, plan) if isinstance(error, ApiError) and unanswered(error) else ""
        if run:
            return ClusterState(state="running", run=run, changed=True, message="the API server is unavailable")
        return ClusterState(state="unreachable", message=error.message)
    except UpgradeError as error:
        return ClusterState(state="stale", message=error.message)


async def _from_api(world: World, plan: Plan, campaign: str) -> ClusterState:
    """Read the state that a campaign has recorded. Without a campaign, derive it from the lock and the kubelets."""
    recorded = await read_campaign_state(world, plan, campaign)
    nodes = await retry_api(world.clock, lambda: read_nodes(world.cluster), STATUS_SECONDS)
    cluster = replace(
        recorded,
        repeatable=plan.is_maintenance,
        nodes=len(nodes),
        nodes_at_target=sum(node.kubelet == plan.cluster.to for node in nodes),
    )
    if campaign:
        return cluster
    # without a campaign, a stop needs no approval, and a run does not record that it is done
    if cluster.state == "locked":
        held = await retry_api(world.clock, lambda: lock.holder(world.cluster), STATUS_SECONDS)
        if held is not None and held.plan == digest(plan):
            last = held.last_apply
            stop = f"{last.state}: {last.reason}" if last and last.state != "running" else "may have stopped"
            stop = lock.ABORTING if held.ending == "aborted" else stop
            return replace(cluster, state="running", message=f"started by {held.who}; {stop}")
    if cluster.state == "pending" and _has_reached_target(plan, nodes):
        return replace(cluster, state="done", opens=None, message=f"the nodes are at {plan.cluster.to}")
    return cluster


def _has_reached_target(plan: Plan, nodes: Sequence[NodeObject]) -> bool:
    """Does the plan change kubelets, and are all of them at its target? Versions prove nothing about other plans."""
    excluded = set(left_behind(plan))
    moved = {node.name for node in plan.control_planes if node.versions.kubelet != plan.cluster.to}
    moved |= {node.name for pool in plan.pools if pool.kubelet != plan.cluster.to for node in pool.nodes}
    rolls_out = any(rolled_out(plan, hop) for hop in plan.hops)
    changes_kubelets = not plan.is_maintenance and (bool(moved - excluded) or rolls_out)
    return changes_kubelets and all(node.kubelet == plan.cluster.to for node in nodes if node.name not in excluded)


async def _run_in_fences(world: World, plan: Plan) -> str:
    """Return the ID of the run that has claimed a control plane, or "" for none. It may be why the API is down."""
    records = await available_run_records(world, [machine(node) for node in plan.control_planes])
    return next((record.run for record in records.values() if record.run not in {"", PREPARE_RUN_ID}), "")
