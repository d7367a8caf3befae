"""Explains the blocked drain of a Machine. machine-controller does not say which PodDisruptionBudget blocks it."""

from datetime import datetime, timedelta

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.machines.objects import drain_limit
from kubectl_upgrade.facts.machines.progress import node_name
from kubectl_upgrade.facts.machines.settings import read_eviction_limit
from kubectl_upgrade.facts.pods.read import by_namespace, moving_pod, must_move, read_pdbs
from kubectl_upgrade.model.cluster.machines import MACHINE_CONTROLLER
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Cluster, Json


async def blocked_drain(cluster: Cluster, api: str, machine: Json) -> tuple[str, bool]:
    """The pods that a deleted Machine waits for, with the deadline, and whether a PodDisruptionBudget holds one."""
    node = node_name(machine)
    listed = await if_there(cluster.list("/api/v1/pods", fields=f"spec.nodeName={node}"), "list pods") if node else None
    pods = list(filter(must_move, listed)) if isinstance(listed, list) else []
    terminating = [raw for raw in pods if raw["metadata"].get("deletionTimestamp")]
    held = await _held_pods(cluster, [raw for raw in pods if raw not in terminating])
    names = held or [f"pod {moving_pod(raw, ())} (Terminating)" for raw in terminating]
    if not names:
        return "", False
    return f"its drain is waiting for {some_of(names)}; {await _deadline(cluster, api, machine)}", bool(held)


async def _held_pods(cluster: Cluster, pods: list[Json]) -> list[str]:
    matchers = by_namespace(await read_pdbs(cluster)) if pods else {}
    held = []
    for raw in pods:
        own = matchers.get(raw["metadata"]["namespace"], [])
        pod = moving_pod(raw, own)
        pdbs = [matcher.budget for matcher in own if matcher.budget.name in pod.budgets]
        # the Eviction API never evicts a pod that has two PDBs
        if len(pdbs) > 1 or any(pdb.holds(pod) for pdb in pdbs):
            held.append(f"pod {pod} ({' and '.join(f'PDB {pdb}, {pdb.rule}' for pdb in pdbs)})")
    return held


async def _deadline(cluster: Cluster, api: str, machine: Json) -> str:
    limit = await read_eviction_limit(cluster) if api == MACHINE_CONTROLLER else drain_limit(machine)
    if limit is None:
        return "the Machine has no drain timeout, so Cluster API waits indefinitely"
    started = ((machine.get("status") or {}).get("deletion") or {}).get("nodeDrainStartTime")
    end = datetime.fromisoformat(started or machine["metadata"]["deletionTimestamp"]) + timedelta(seconds=limit.seconds)
    return (
        f"at {end:%Y-%m-%dT%H:%M:%SZ} ({limit.setting}), the Machine is deleted with its remaining pods, even if this "
        "run has stopped"
    )
