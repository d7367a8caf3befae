"""Sends the patches that will set new versions as dry runs, so that a refusal comes before any change."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

from kubectl_upgrade.facts.admission import outcome_of
from kubectl_upgrade.facts.machines.objects import rollout_patch
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.machines import ClusterObject, DeploymentObject, RefusedPatch
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Cluster

# Neither controller's webhook compares a version with the running control plane, but a site's policy may. Only its
# message can tell that.
_ABOUT_SKEW = re.compile(r"control.?plane|api.?server|cluster.version|skew", re.IGNORECASE)
_OWN_WEBHOOKS = ('.cluster.x-k8s.io"', '.kubermatic.io"', '.k8c.io"')
# machine-controller's webhook calls the cloud's API for each request
_AT_ONCE = 8


async def with_dry_runs(cluster: Cluster, facts: Facts, way: Sequence[Version]) -> Facts:
    """Add the refusals to the facts. `way`: the version of each hop.

    A topology is only tried with the first hop, because its webhook accepts one minor version at a time.
    """
    machines, running = facts.machines, facts.kubeadm_config.kubernetes_version
    own = [one for one in machines.deployments if not one.topology]
    changes: list[tuple[DeploymentObject | ClusterObject, Version]] = [
        *((one, way[-1]) for one in own if one.version and one.version < way[-1]),
        *((one, way[0]) for one in machines.topologies if one.topology and one.topology < way[0]),
    ]
    slots = asyncio.Semaphore(_AT_ONCE)

    async def limited(one: DeploymentObject | ClusterObject, version: Version) -> RefusedPatch | None:
        async with slots:
            return await _dry_run(cluster, one, version, running)

    found = await asyncio.gather(*(limited(one, version) for one, version in changes if not one.paused))
    return replace(facts, machines=replace(machines, refused=tuple(filter(None, found))))


async def _dry_run(
    cluster: Cluster, one: DeploymentObject | ClusterObject, version: Version, running: Version
) -> RefusedPatch | None:
    kind = "Cluster" if isinstance(one, ClusterObject) else one.kind
    path = f"/apis/{one.api}/namespaces/{one.namespace}/{kind.lower()}s/{one.name}"
    try:
        await cluster.dry_run_patch(path, rollout_patch(one.api, await cluster.get(path), version, "rehearsal"))
    except NotFoundError:
        return None
    except ApiError as error:
        outcome = _outcome(error, is_ahead=version > running)
        return RefusedPatch(
            uid=one.uid, subject=f"{kind} {one}", version=version, outcome=outcome, response=error.message
        )
    return None


def _outcome(error: ApiError, *, is_ahead: bool) -> Literal["refused", "too-early", "untested"]:
    outcome, by = outcome_of(error)
    if error.starting or outcome not in {"denied", "broken"}:
        return "untested"
    by_policy = outcome == "denied" and not by.endswith(_OWN_WEBHOOKS)
    return "too-early" if is_ahead and by_policy and _ABOUT_SKEW.search(error.message.partition(by)[2]) else "refused"
