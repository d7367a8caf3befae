"""Sends the patches that will set new versions as dry runs, so that a refusal comes before any change."""

import asyncio
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

from kubectl_upgrade.facts.admission.dry_runs import outcome_of
from kubectl_upgrade.facts.machines.objects import rollout_patch
from kubectl_upgrade.model.cluster.machines import ClusterObject, DeploymentObject, RefusedPatch
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.facts import Facts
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
    own = [deployment for deployment in machines.deployments if not deployment.topology]
    changes: list[tuple[DeploymentObject | ClusterObject, Version]] = [
        *((deployment, way[-1]) for deployment in own if deployment.version and deployment.version < way[-1]),
        *(
            (capi_cluster, way[0])
            for capi_cluster in machines.topologies
            if capi_cluster.topology and capi_cluster.topology < way[0]
        ),
    ]
    slots = asyncio.Semaphore(_AT_ONCE)

    async def limited(target: DeploymentObject | ClusterObject, version: Version) -> RefusedPatch | None:
        async with slots:
            return await _dry_run(cluster, target, version, running)

    refusals = await asyncio.gather(*(limited(target, version) for target, version in changes if not target.paused))
    return replace(facts, machines=replace(machines, refused=tuple(filter(None, refusals))))


async def _dry_run(
    cluster: Cluster, target: DeploymentObject | ClusterObject, version: Version, running: Version
) -> RefusedPatch | None:
    """Send the patch that sets `version` as a dry run. None if it is accepted, or if the object is gone."""
    kind = "Cluster" if isinstance(target, ClusterObject) else target.kind
    path = f"/apis/{target.api}/namespaces/{target.namespace}/{kind.lower()}s/{target.name}"
    try:
        await cluster.dry_run_patch(path, rollout_patch(target.api, await cluster.get(path), version, "rehearsal"))
    except NotFoundError:
        return None
    except ApiError as error:
        outcome = _outcome(error, is_ahead=version > running)
        return RefusedPatch(
            uid=target.uid, subject=f"{kind} {target}", version=version, outcome=outcome, response=error.message
        )
    return None


def _outcome(error: ApiError, *, is_ahead: bool) -> Literal["refused", "too-early", "untested"]:
    """Classify a failed dry run. `too-early` means that a policy seems to wait for the control plane's upgrade."""
    outcome, by = outcome_of(error)
    if error.starting or outcome not in {"denied", "broken"}:
        return "untested"
    by_policy = outcome == "denied" and not by.endswith(_OWN_WEBHOOKS)
    return "too-early" if is_ahead and by_policy and _ABOUT_SKEW.search(error.message.partition(by)[2]) else "refused"
