"""Exits with code 9 if a run has left an application down, or if a campaign's stored result still records that."""

from dataclasses import replace

from kubectl_upgrade.engine.campaigns.campaign_results import Result, read_result, replace_result
from kubectl_upgrade.engine.run_state.campaign_state import Campaign, approval_for_result
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api
from kubectl_upgrade.model.errors import OutageError
from kubectl_upgrade.text.formatting import several, some_of, visible
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.snapshots.left_down import not_recovered
from kubectl_upgrade.workloads.snapshots.read import read_snapshot
from kubectl_upgrade.world import World

_FIND_CAUSE = "find the pods that are not Ready with `kubectl get pods --all-namespaces`, and repair their workloads"


async def require_no_outage(world: World, history: History, campaign: Campaign | None) -> None:
    """Raise OutageError if the run, which has finished and cleaned up, has left an application down."""
    if problems := history.left_down:
        down = some_of([visible(f"{problem.subject} {problem.problem}") for problem in problems])
        raise _outage(f"the run has finished, but {down}", history.journal.run, in_campaign=campaign is not None)
    if history.health is None and campaign is not None:  # another client has compared the workloads
        result = await retry_api(world.clock, lambda: read_result(world.cluster, campaign.name, history.digest))
        if result is not None and (error := await recheck_outage(world, result, campaign)):
            raise error


async def recheck_outage(world: World, result: Result, campaign: Campaign) -> OutageError | None:
    """The error if the result's outage continues and is not approved.

    A recovery or an approval is recorded, so that the scheduler's own command succeeds from then on.
    """
    if approval_for_result(result.run) in campaign.approved:
        current = replace(result, down=(), unlisted=0)
    else:
        current = await with_recoveries(world, result)
    if current != result:
        await retry_api(world.clock, lambda: replace_result(world.cluster, result, current), PREFLIGHT_RETRY_SECONDS)
    return recorded_outage(current) if current.has_outage else None


async def with_recoveries(world: World, result: Result) -> Result:
    """The result without the workloads that have recovered."""
    if not result.down:
        return result
    reader = HealthReader(world=world, short_run_id=result.run[:8], control_planes=(), notify=lambda _: None)
    now = await retry_api(world.clock, lambda: read_snapshot(reader), PREFLIGHT_RETRY_SECONDS)
    return replace(result, down=not_recovered(result.down, now))


def recorded_outage(result: Result) -> OutageError:
    """The error for a result that has an outage."""
    parts = []
    if result.down:
        parts.append(f"no pod is Ready in {some_of([visible(' '.join(subject)) for subject in result.down])}")
    if result.unlisted:
        parts.append(f"only an approval covers {several(result.unlisted, 'further workload')} that it left down")
    message = f"run {result.run[:8]} of campaign {result.campaign} has finished, but {', and '.join(parts)}"
    return _outage(message, result.run, in_campaign=True)


def _outage(message: str, run: str, *, in_campaign: bool) -> OutageError:
    error = OutageError(message, _FIND_CAUSE)
    if in_campaign:
        error.approval = approval_for_result(run)
        error.fix += f"; the campaign exits with 9 until they recover, or you add --approve {error.approval}"
    return error
