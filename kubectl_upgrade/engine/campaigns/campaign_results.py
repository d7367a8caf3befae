"""The Lease upgrade-cp-last, which keeps the results of campaigns after their runs have released the lock."""

from dataclasses import dataclass
from typing import Literal

import msgspec

from kubectl_upgrade.engine.run_state.campaign_state import NAME
from kubectl_upgrade.model.errors import ConflictError, NotFoundError, PlanError
from kubectl_upgrade.model.names import LOCK_COLLECTION, RESULTS_NAME, RESULTS_PATH
from kubectl_upgrade.world import Cluster, Json

_RESULTS = "upgrade-cp/results"
# More than the last one: a campaign may have several plans, and a scheduler may repeat an old command after a new one.
_KEPT = 50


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


async def read_result(cluster: Cluster, campaign: str, plan: str) -> Result | None:
    """The result of this plan in this campaign, or in the latest campaign that ran it if `campaign` is empty."""
    results = _parse(await _read(cluster))
    return next(
        (result for result in reversed(results) if result.plan == plan and campaign in {result.campaign, ""}), None
    )


async def write_result(cluster: Cluster, result: Result) -> None:
    """Add the result unless it is there. Only the holder of the lock calls this."""
    try:
        await _add(cluster, result)
    except ConflictError:
        await _add(cluster, result)  # an earlier request, whose response was lost, has just taken effect


async def _add(cluster: Cluster, result: Result) -> None:
    lease = await _read(cluster)
    results = _parse(lease)
    if any(recorded.run == result.run for recorded in results):
        return
    annotations = {_RESULTS: msgspec.json.encode([*results, result][-_KEPT:]).decode()}
    if lease is None:
        metadata = {"name": RESULTS_NAME, "namespace": "kube-system", "annotations": annotations}
        body = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": {}}
        await cluster.create(LOCK_COLLECTION, body)
    else:
        preconditions = {key: lease["metadata"][key] for key in ("uid", "resourceVersion")}
        await cluster.patch(RESULTS_PATH, {"metadata": {**preconditions, "annotations": annotations}})


async def _read(cluster: Cluster) -> Json | None:
    try:
        return await cluster.get(RESULTS_PATH)
    except NotFoundError:
        return None


def _parse(lease: Json | None) -> list[Result]:
    """PlanError if the Lease is damaged: reading it as empty could reboot every node a second time."""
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
