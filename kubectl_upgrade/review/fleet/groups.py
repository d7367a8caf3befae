"""Groups plans that differ only in names and size, so that one review covers all plans of a group.

Only the fields that are listed here are left out of the comparison. Every other field, including any that is added to
plans later, puts plans that differ in it into separate groups.
"""

import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any, NamedTuple

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.plan.inventory import ControlPlane, PoolNode
from kubectl_upgrade.planfile.edits.detect import find_edits
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.review.fleet.sizes import remove_size
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import Json

IGNORED = "the number of workers, names, addresses, UIDs, host keys and the hashes of existing files and objects"
# replaces a name; a plan cannot contain control characters, so its own text never equals a placeholder
_PLACEHOLDER = "\0{}\0"
# a whole host name or IPv4 address; or a whole IPv6 address
_WORD = re.compile(r"(?<![\w:])[0-9a-f]*(?::[0-9a-f]*){2,}(?![\w:])|\w+(?:[.-]+\w+)*")


class GroupMember(NamedTuple):
    """What tells a cluster from the others in its group."""

    context: str
    cluster: str
    endpoint: str
    nodes: list[str]
    digest: str


@dataclass(slots=True)
class Group:
    """Plans that differ only in names and size. The first one stands for all of them."""

    plan: Plan
    file: bytes
    differs_in: list[str]
    """the parts of the plan that differ from the first group's"""
    members: list[GroupMember] = field(default_factory=list)
    replicas: set[int] = field(default_factory=set)
    """how many Machines the MachineDeployments of each member have"""

    @property
    def sizes(self) -> str:
        """`3 control planes, 3 to 14 workers`."""
        control_planes = len(self.plan.control_planes)
        workers = {len(member.nodes) - control_planes for member in self.members}
        machines = [_range(self.replicas, "Machine")] if self.plan.machine_deployments else []
        return ", ".join((several(control_planes, "control plane"), _range(workers, "worker"), *machines))


def _range(counts: set[int], what: str) -> str:
    return (f"{min(counts)} to " if len(counts) > 1 else "") + several(max(counts), what)


class Groups:
    """Collects plans, and keeps only one of each group in memory."""

    def __init__(self) -> None:
        self._groups: dict[tuple[tuple[str, str], ...], Group] = {}

    def add(self, context: str, plan: Plan, file: bytes) -> None:
        """Add a valid plan. `file`: the bytes that it was read from."""
        # a warning can depend on the size: maxUnavailable 3 is most of a small pool
        warnings = [(warning.name, warning.text) for warning in warnings_of(plan, file, datetime.now(UTC).date())]
        parts = without_names(plan, file) | {"warnings": warnings}
        key = tuple(sorted((part, _hash(value)) for part, value in parts.items()))
        group = self._groups.setdefault(key, Group(plan, file, []))
        group.replicas.add(sum(entry.replicas for entry in plan.machine_deployments))
        endpoint, nodes = plan.cluster_configuration.control_plane_endpoint, node_targets(plan)
        group.members.append(
            GroupMember(context, plan.cluster.name, endpoint, [node.name for node in nodes], digest(plan))
        )

    def largest_first(self) -> list[Group]:
        """All groups, each compared with the largest one."""
        ordered = sorted(self._groups.items(), key=lambda item: -len(item[1].members))
        for key, group in ordered:
            parts = {part for part, _ in set(key) ^ set(ordered[0][0])}
            group.differs_in = sorted(parts - {"warnings"} or parts)
        return [group for _, group in ordered]


def _hash(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def without_names(plan: Plan, file: bytes) -> Json:
    """The plan as data, with each name replaced by its position, and without the cluster's identity and size."""
    names = dict(_placeholders(plan))
    data: Json = encode(plan)
    remove_size(plan, data)
    _blank(data["cluster"], "name", "uid", "caHash")
    _blank(data.get("replacedObjects", {}), *data.get("replacedObjects", ()))
    configuration = data["clusterConfiguration"]
    configuration["controlPlaneEndpoint"] = _replaced(configuration["controlPlaneEndpoint"], names)
    for node in data["controlPlanes"]:
        _blank(node, "name", "uid", "address", "hostKey", "etcdMember")
        # manifests contain the node's address; patches are the operator's own files, and stay in the comparison
        _blank(node["manifests"], *(set(node["manifests"]) - {"patches"}))
        if "backup" in node:  # RUN-VERSION
            node["backup"] = node["backup"].partition("-")[2]
    for stage in (stage for hop in data["hops"] for stage in hop["stages"]):
        if isinstance(stage["targets"], list):
            stage["targets"] = [names.get(name, name) for name in stage["targets"]]
    for finding in data.get("preflight", ()):
        finding |= {key: _replaced(finding[key], names) for key in ("node", "message", "fix", "diff") if key in finding}
    _blank_machines(data)
    edits = find_edits(plan, file)
    return {**data, "edits": None if edits is None else [*map(str, edits.parts)]}


def _placeholders(plan: Plan) -> Iterator[tuple[str, str]]:
    """Names and addresses with their placeholders. Nodes come last, and so win if the endpoint is one of them."""
    endpoint = host_and_port(plan.cluster_configuration.control_plane_endpoint)
    if endpoint and endpoint[0] != "none":
        yield endpoint[0], _PLACEHOLDER.format("endpoint")
    pools: list[Sequence[ControlPlane | PoolNode]] = [plan.control_planes, *(pool.nodes for pool in plan.pools)]
    for pool, nodes in enumerate(pools):
        for position, node in enumerate(nodes):
            yield node.name, _PLACEHOLDER.format(f"node {pool} {position}")
            yield node.address, _PLACEHOLDER.format(f"address {pool} {position}")


def _blank_machines(data: Json) -> None:
    """Remove the names of MachineDeployments and Clusters, but keep which Cluster owns which MachineDeployment."""
    topologies, deployments = data.get("clusterTopologies", []), data.get("machineDeployments", [])
    owners = {(entry["namespace"], f"Cluster/{entry['name']}"): at for at, entry in enumerate(topologies)}
    for entry in deployments:
        if owner := entry.get("owner"):
            entry["owner"] = [owner.partition("/")[0], owners.get((entry["namespace"], owner))]
    for entry in (*topologies, *deployments):
        _blank(entry, "namespace", "name", "uid")


def _blank(data: Json, *keys: str) -> None:
    """Remove the values of these fields. Whether they are set still counts."""
    data.update({key: "" for key in keys if key in data})


def _replaced(text: Any, names: dict[str, str]) -> Any:
    """Replace whole names and addresses in a text, or in a list of texts."""
    if isinstance(text, list):
        return [_replaced(line, names) for line in text]
    return _WORD.sub(lambda word: names.get(word[0], word[0]), text)
