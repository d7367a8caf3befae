"""Every node, pool and MachineDeployment of a plan has a unique name, uid and address."""

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address

from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.cluster.endpoint import address_of, may_be_a_node
from kubectl_upgrade.model.plan.inventory import ControlPlane, PoolNode
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.planfile.plan import Plan


def names_are_unique(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Each node, each pool and each etcd member has one entry. No node is both planned and excluded."""
    nodes = list(_nodes(resolved.plan))
    for field in ("name", "uid"):
        yield from _unique([((*where, field), getattr(node, field)) for where, node in nodes])
    planned = {node.name for _, node in nodes}
    for index, name in enumerate(resolved.plan.excluded_workers):
        if name in planned:
            message = f"{name} is listed as excluded, but it is a node of the plan"
            yield Problem(("excludedWorkers", index), message, f"to leave it out, plan again with --exclude {name}")
    pools = enumerate(resolved.plan.pools)
    yield from _unique([(("pools", index, "name"), pool.name) for index, pool in pools])
    if resolved.plan.cluster_configuration.etcd == "stacked":
        control_planes = enumerate(resolved.plan.control_planes)
        yield from _unique(
            [(("controlPlanes", index, "etcdMember"), node.etcd_member) for index, node in control_planes]
        )


def managed_names_are_unique(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Each MachineDeployment and each Cluster has one entry."""
    for field in ("machine_deployments", "cluster_topologies"):
        entries = list(enumerate(getattr(resolved.plan, field)))
        for key in ("name", "uid"):
            values = [(f"{entry.namespace}/{entry.name}" if key == "name" else entry.uid) for _, entry in entries]
            places: list[Where] = [(camel(field), index, key) for index, _ in entries]
            yield from _unique(list(zip(places, values, strict=True)))


def addresses_are_real(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Each node has a unique address. Loopback, link-local and multicast addresses are rejected."""
    seen: set[IPv4Address | IPv6Address] = set()
    for node_where, node in _nodes(resolved.plan):
        where = (*node_where, "address")
        try:
            address = address_of(node.address)
        except ValueError:
            yield Problem(where, f"{node.address} is not an IP address")
            continue
        if not may_be_a_node(node.address):
            yield Problem(where, f"{node.address} is not a valid address for a remote node")
        if address in seen:
            yield Problem(where, f"{node.address} is the address of two nodes", "each node needs its own address")
        seen.add(address)


def _nodes(plan: Plan) -> Iterator[tuple[Where, ControlPlane | PoolNode]]:
    for index, control_plane in enumerate(plan.control_planes):
        yield ("controlPlanes", index), control_plane
    for index, pool in enumerate(plan.pools):
        for place, node in enumerate(pool.nodes):
            yield ("pools", index, "nodes", place), node


def _unique(values: list[tuple[Where, str]]) -> Iterator[Problem]:
    seen: set[str] = set()
    for where, value in values:
        if value in seen:
            yield Problem(
                where,
                f"{value} appears twice in the plan",
                "list each node, pool, etcd member and MachineDeployment once",
            )
        seen.add(value)
