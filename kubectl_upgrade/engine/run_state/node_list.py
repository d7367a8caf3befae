"""Shares one list of all Nodes between many callers."""

from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.world import World


class SharedNodeList(SharedList[tuple[NodeObject, ...]]):
    """All Nodes. The list is never older than the call."""

    def __init__(self, world: World) -> None:
        super().__init__(world.clock, lambda: read_nodes(world.cluster))
