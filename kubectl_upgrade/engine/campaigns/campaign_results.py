"""The Lease upgrade-cp-last, which keeps the results of campaigns after their runs have released the lock."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

import msgspec

from kubectl_upgrade.engine.run_state.campaign_state import NAME
from kubectl_upgrade.engine.run_state.lock import new_lease
from kubectl_upgrade.facts.forbidden import unless_missing
from kubectl_upgrade.model.errors import ConflictError, PlanError
from kubectl_upgrade.model.names import LOCK_COLLECTION, RESULTS_NAME, RESULTS_PATH
from kubectl_upgrade.world import Cluster, Json

_RESULTS = "upgrade-cp/results"
# More than the last one: a campaign may have several plans, and a scheduler may repeat an old command after a new one.
_KEPT = 50
# all results share the 256 KiB that an object's annotations may have
MAX_LISTED = 25


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """How the run of one plan in one campaign has ended."""

    campaign: str
    plan: str
    """digest"""
    result: Literal["done", "aborted"]
    run: str
    at: str
    health: str = ""
    """the verdict of its comparison of the workloads"""
    down: tuple[tuple[str, str], ...] = ()
    """kind and name of the workloads that it has left down, until they recover or the result is approved"""
    unlisted: int = 0
    """how many more it has left down. Nobody can tell whether those have recovered"""

    @property
    def has_outage(self) -> bool:
        return bool(self.down or self.unlisted)


async def read_result(cluster: Cluster, campaign: str, plan: str) -> Result | None:
    """The result of this plan in this campaign, or in the latest campaign that ran it if `campaign` is empty."""
    results = _parse(await unless_missing(cluster.get(RESULTS_PATH)))
    return next(
        (result for result in reversed(results) if result.plan == plan and campaign in {result.campaign, ""}), None
    )


async def write_result(cluster: Cluster, result: Result) -> None:
    """Add the result unless it is there. Only the holder of the lock calls this."""
    await _update(cluster, lambda results: results if result.run in {r.run for r in results} else [*results, result])


async def replace_result(cluster: Cluster, old: Result, new: Result) -> None:
    """Replace a result, unless somebody else has changed it meanwhile. That needs no lock."""
    await _update(cluster, lambda results: [new if result == old else result for result in results])


async def _update(cluster: Cluster, change: Callable[[list[Result]], list[Result]]) -> None:
    try:
        await _try_update(cluster, change)
    except ConflictError:  # another client, or an earlier request whose response was lost, has just changed it
        await _try_update(cluster, change)


async def _try_update(cluster: Cluster, change: Callable[[list[Result]], list[Result]]) -> None:
    lease = await unless_missing(cluster.get(RESULTS_PATH))
    results = _parse(lease)
    changed = change(results)
    if changed == results:
        return
    annotations = {_RESULTS: msgspec.json.encode(changed[-_KEPT:]).decode()}
    if lease is None:
        await cluster.create(LOCK_COLLECTION, new_lease(RESULTS_NAME, {"annotations": annotations}, spec={}))
    else:
        preconditions = {key: lease["metadata"][key] for key in ("uid", "resourceVersion")}
        await cluster.patch(RESULTS_PATH, {"metadata": {**preconditions, "annotations": annotations}})


def _parse(lease: Json | None) -> list[Result]:
    """Return the results in the Lease, oldest first.

    Raises PlanError if it is damaged, because reading it as empty could reboot every node a second time.
    """
    if lease is None:
        return []
    try:
        results = msgspec.json.decode((lease["metadata"].get("annotations") or {}).get(_RESULTS, ""), type=list[Result])
    except msgspec.DecodeError as error:
        raise PlanError(
            f"reading the results of campaigns in Lease kube-system/{RESULTS_NAME}: {error}",
            fix=f"make sure that no scheduler repeats a finished campaign, then `kubectl -n kube-system delete lease "
            f"{RESULTS_NAME}`",
        ) from error
    return [result for result in results if NAME.fullmatch(result.campaign)]
