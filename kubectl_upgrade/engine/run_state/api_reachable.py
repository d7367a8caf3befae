"""Verifies that the API server responds. This is a command's first request.

Commands send it before they import the checks, the steps and the planner, because importing those takes longer than a
refused connection does. This module therefore imports none of them.
"""

from kubectl_upgrade.engine.run_state.retry import retry_api, unanswered
from kubectl_upgrade.model.errors import AccessError, ApiError
from kubectl_upgrade.model.names import NAMESPACE, PLAN_REPAIR
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import World

# how long commands about a run keep trying: a run on another machine may be restarting the API server
STATUS_SECONDS = 10


async def require_api(world: World) -> None:
    """Raise ApiError if the API server is unreachable or rejects these credentials."""
    await world.cluster.get(NAMESPACE)


async def require_api_soon(world: World) -> None:
    """Like `require_api`, but retry for a few seconds. Does nothing if this machine has an unfinished run: that run
    may be the reason for the outage, and the command decides how long to wait.
    """
    if not await world.state.unfinished():
        await retry_api(world.clock, lambda: require_api(world), STATUS_SECONDS)


async def require_api_or_run(world: World) -> None:
    """Like `require_api_soon`, for `status`, which can also ask the nodes if it knows them."""
    try:
        await require_api_soon(world)
    except ApiError as error:
        if not unanswered(error) and not error.starting:
            raise
        raise unknown_nodes(error.message, 0) from error


def unknown_nodes(api: str, runs: int) -> AccessError:
    """The error for `status` without API or plan. `api` is why the API is down, `runs` the local unfinished runs."""
    return AccessError(
        f"{api}; this machine has {several(runs, 'unfinished run') if runs else 'no unfinished runs'}",
        fix="pass the run's plan, so that its nodes can be queried directly: kubectl upgrade-cp status PLAN; "
        f"if the control plane is down: {PLAN_REPAIR}",
    )
