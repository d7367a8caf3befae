"""Models lib/etcd/etcd-quorum.sh, the guard that actions run just before they stop their node's etcd member."""

from kubectl_upgrade.decisions.quorum import survives_one_stop
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError, becomes

_RETRY_SECONDS = 15


async def require_quorum(action: Action, what: str, *, services: bool = False) -> None:
    """Fail the action unless the other members keep the quorum. `what` is what it is about to do.

    `services`: that also stops a member that runs as a service.
    """
    find_missing = _missing_services if services and action.node.etcd_service else _missing
    if not await becomes(lambda: not find_missing(action), _RETRY_SECONDS):
        risk = f"etcd would lose its quorum without this node: not healthy: {' '.join(find_missing(action))}"
        raise ActionFailedError(REFUSED, Tag.FAILED.line(f"did not {what}: {risk}"))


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


def _missing_services(action: Action) -> list[str]:
    members = action.cluster.etcd_services
    if survives_one_stop(len(members), sum(member.up for member in members)):
        return []
    return [f"https://{member.address}:2380" for member in members if not member.up]
