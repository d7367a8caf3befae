"""Models lib/etcd-quorum.sh, the guard that actions run immediately before they stop their node's etcd member."""

from __future__ import annotations

import asyncio

from kubectl_upgrade.simulation.action import REFUSED, Action, ActionFailedError

_RETRY_SECONDS = 15


async def demand_quorum(action: Action, what: str) -> None:
    """Fail the action unless the other members keep the quorum. `what` is what it is about to do."""
    for _ in range(_RETRY_SECONDS):
        if not _missing(action):
            return
        await asyncio.sleep(1)
    if missing := _missing(action):
        risk = f"etcd would lose its quorum without this node: not healthy: {' '.join(missing)}"
        raise ActionFailedError(REFUSED, f"Failed: did not {what}: {risk}")


def _missing(action: Action) -> list[str]:
    """The other members that are not healthy, if the rest is no majority."""
    node, cluster = action.node, action.cluster
    if not (node.etcd_member and node.running("etcd")):
        return []
    members = [other for other in cluster.control_planes if other.etcd_member]
    healthy = set(cluster.etcd_members_up()) - {node.name}
    if len(healthy) > len(members) // 2:
        return []
    return [f"https://{other.address}:2379" for other in members if other is not node and other.name not in healthy]
