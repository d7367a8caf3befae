"""Reads a plan's state in a campaign from the cluster alone, and decides whether `apply` has anything to do.

A *campaign* is a named round of unattended upgrades, in which a scheduler can safely repeat the same `apply`. An
unfinished run keeps its state in the cluster's *lock*, a Lease. A finished one leaves a `Result` in another Lease.
"""

from dataclasses import dataclass, replace
from datetime import datetime
from typing import Literal

from kubectl_upgrade.engine.campaigns.campaign_results import Result, read_result
from kubectl_upgrade.engine.campaigns.outage import recheck_outage, recorded_outage, with_recoveries
from kubectl_upgrade.engine.preflight.examine import require_planned_cluster
from kubectl_upgrade.engine.remote.fences import run_records
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, unanswered
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import (
    AccessError,
    AlreadyDoneError,
    ApiError,
    PlanError,
    UpgradeError,
    WindowClosedError,
)
from kubectl_upgrade.model.names import NAMESPACE, RESULTS_NAME
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.stages.targets import left_behind
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import World

# how long the only API server may be down while an action of a killed client replaces it
_RESTART_SECONDS = 600

# docs/reference/output.md explains each of them
type State = Literal[
    "pending",
    "running",
    "waiting",
    "paused",
    "stopped",
    "failed",
    "blocked",
    "ready",
    "done",
    "outage",
    "aborted",
    "locked",
    "unreachable",
    "invalid",
    "stale",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterState:
    """The state of one plan on its cluster, which is one row of a wave's table."""

    state: State
    """`running` includes a run whose client was killed. `locked`: by a run that the campaign may not continue"""
    campaign: str = ""
    run: str = ""
    at: str = ""
    """`hop/stage` of a stop, or `hop/stage/target` while it runs"""
    message: str = ""
    approval: str = ""
    """the value of --approve that continues a paused or failed run, or accepts an outage"""
    next_pause_after: str | None = None
    """set if the run has reached --pause-after; see StoppedError"""
    changed: bool = False
    """the run has changed a node, and has failed, left an outage, retries a failure or has no API server"""
    repeatable: bool = False
    """the plan changes no version, so another campaign can run it again"""
    opens: datetime | None = None
    """when the maintenance window opens, if it is closed"""
    nodes: int | None = None
    """None if the Nodes were not read"""
    nodes_at_target: int | None = None
    health: str = ""
    """the last line's sentence about workloads, if the run is done and it is known"""


async def read_campaign_state(world: World, plan: Plan, name: str = "") -> ClusterState:
    """Read the plan's state in the campaign `name`, or in any campaign if it is empty. Uses only the API.

    PlanError if this is another cluster, or if the nodes' versions contradict a recorded `done`.
    """
    held, result = await _read(world, plan, name, PREFLIGHT_RETRY_SECONDS)
    own = held.campaign if held is not None and _belongs_to(held, plan, name) else None
    if held is not None and own is not None and own.state != "manual":
        window = _window_at(plan, own.at) if own.state == "waiting" else None
        return ClusterState(
            state=own.state,
            campaign=own.name,
            run=held.run,
            at=own.at or held.step,
            approval=own.approval,
            message=own.message,
            changed=own.changed,
            opens=_opens(world, window),
        )
    if result is not None and (name or held is None):
        await _confirm_versions(world, plan, result)
        finished = ClusterState(state=result.result, campaign=result.campaign, run=result.run, health=result.health)
        # the campaign's own `apply` looks for recoveries itself, because it also records them
        if not (result := result if name else await with_recoveries(world, result)).has_outage:
            return finished
        outage = recorded_outage(result)
        return replace(finished, state="outage", changed=True, message=outage.message, approval=outage.approval)
    if held is not None:
        message = f"{lock.ABORTING}: {held}" if held.ending == "aborted" else str(held)
        return ClusterState(state="locked", run=held.run, at=held.step, message=message)
    return ClusterState(state="pending", opens=_opens(world, _window_at(plan, "")))


@dataclass(frozen=True, slots=True)
class CampaignRun:
    """An unfinished run of the campaign."""

    run: str
    redundant: bool
    """it took the lock just after another run had finished the plan, and only has to release it"""


async def find_campaign_run(world: World, plan: Plan, campaign: Campaign) -> CampaignRun | None:
    """The run that `apply` has to take over, or None if it has to start one. Raises if it must do neither."""
    held, result = await _read_when_api_returns(world, plan, campaign.name)
    if held is not None and held.campaign is not None and _belongs_to(held, plan, campaign.name):
        if held.campaign.state == "waiting":
            _require_open(world, _window_at(plan, held.campaign.at))
        # called only to raise a recorded pause or failure that is not approved
        held.campaign.resumed(campaign)
        return CampaignRun(held.run, redundant=result is not None and result.run != held.run)
    if result is not None:
        raise await error_for_finished_run(world, plan, result, campaign)
    if held is not None:
        raise lock.locked_error(held)
    _require_open(world, _window_at(plan, ""))
    return None


async def result_of(world: World, plan: Plan, campaign: Campaign) -> Result | None:
    """The recorded result of the plan in the campaign, if its run has ended."""
    return await retry_api(world.clock, lambda: read_result(world.cluster, campaign.name, digest(plan)))


async def error_for_finished_run(world: World, plan: Plan, result: Result, campaign: Campaign) -> UpgradeError:
    """The outcome of applying a plan whose run in this campaign has ended. Records the end of its outage."""
    run = f"run {result.run[:8]}, ended {result.at}"
    if result.result == "aborted":
        return PlanError(
            f"this plan was aborted in campaign {result.campaign} ({run}); nothing was changed",
            fix="to try again, make a new plan and apply it under a new campaign name",
        )
    await _confirm_versions(world, plan, result)
    message = f"this plan is already done in campaign {result.campaign} ({run}); nothing was changed"
    return await recheck_outage(world, result, campaign) or AlreadyDoneError(message)


def _belongs_to(held: lock.Holder, plan: Plan, name: str) -> bool:
    """Whether the lock's run has this plan and is still driven by the campaign `name`, or by any if that is empty."""
    own = held.campaign
    return own is not None and own.state != "manual" and name in {own.name, ""} and held.plan == digest(plan)


async def _read(world: World, plan: Plan, name: str, limit: float) -> tuple[lock.Holder | None, Result | None]:
    """Read the lock and the plan's result, with retries for up to `limit` seconds.

    The lock is read first: a run writes its result before it releases the lock, so one of the two is seen.
    """

    async def read() -> tuple[lock.Holder | None, Result | None]:
        require_planned_cluster(plan, (await world.cluster.get(NAMESPACE))["metadata"]["uid"])
        held = await lock.holder(world.cluster)
        try:
            return held, await read_result(world.cluster, name, digest(plan))
        except ApiError as error:
            if name or not error.is_forbidden:
                raise
            return held, None  # only campaigns need the permission to read their results

    return await retry_api(world.clock, read, limit)


async def _read_when_api_returns(world: World, plan: Plan, name: str) -> tuple[lock.Holder | None, Result | None]:
    """Wait longer for the API server if a run has fenced the control planes. Fences alone do not say which campaign
    the run belongs to, or whether it has paused, so nothing may be taken over until the lock can be read.
    """
    try:
        return await _read(world, plan, name, PREFLIGHT_RETRY_SECONDS)
    except ApiError as error:
        run = await _fencing_run(world, plan) if unanswered(error) else ""
        if not run:
            raise
    try:
        return await _read(world, plan, name, _RESTART_SECONDS)
    except ApiError as error:
        if unanswered(error):
            error.fix = f"see `status PLAN`; to continue over ssh without the API server, add --take-over {run[:8]}"
        raise


async def _fencing_run(world: World, plan: Plan) -> str:
    """Return the ID of the run that has fenced a control plane, or "" if there is none or that cannot be read."""
    try:
        records = await run_records(world, plan)
    except AccessError:
        return ""
    return next((record.run for record in records.values() if record.run), "")


async def _confirm_versions(world: World, plan: Plan, result: Result) -> None:
    """PlanError if kubelets that the plan upgrades still have their old version: anybody who may write Leases can forge
    a result. A maintenance changes no version, so it cannot be confirmed.
    """
    if result.result != "done" or plan.is_maintenance or not plan.hops:
        return
    before = {(node.uid, node.address): node.versions.kubelet for node in plan.control_planes}
    before |= {(node.uid, node.address): pool.kubelet for pool in plan.pools for node in pool.nodes}
    excluded = set(left_behind(plan))
    old = [
        f"{node.name} ({node.kubelet})"
        for node in await retry_api(world.clock, lambda: read_nodes(world.cluster), PREFLIGHT_RETRY_SECONDS)
        if node.kubelet == before.get((node.uid, node.internal_ip)) != plan.cluster.to and node.name not in excluded
    ]
    if old:
        raise PlanError(
            f"Lease kube-system/{RESULTS_NAME} says that this plan is done in campaign {result.campaign}, but these "
            f"nodes are not at {plan.cluster.to}: {some_of(old)}; nothing was changed",
            fix="if the cluster was not rolled back, find out who wrote the Lease; then use a new campaign name",
        )


def _window_at(plan: Plan, at: str) -> Window | None:
    """The window of the stage `hop/stage`, or the plan's first window if `at` is empty."""
    stages = (stage for hop in plan.hops for stage in hop.stages if at in {str(hop.id_of(stage)), ""})
    return next((stage.window for stage in stages if stage.window is not None), None)


def _opens(world: World, window: Window | None) -> datetime | None:
    """Return when the window opens next, or None if it is open now or there is no window."""
    now = world.clock.now()
    return window.opens(now) if window is not None and window.closes(now) is None else None


def _require_open(world: World, window: Window | None) -> None:
    opens = _opens(world, window)
    if window is not None and opens is not None:
        when = f"{opens:%a %Y-%m-%d %H:%M} {window.zone}"
        raise WindowClosedError(
            f"the window {window} is closed until {when}; nothing was changed", "repeat this command then", opens
        )
