"""What a pod requires of its node: a node selector, affinities, tolerations, and the topology of its volumes."""

from collections.abc import Mapping
from typing import NamedTuple

# the only key that matchFields may have
NAME_FIELD = "metadata.name"


class Taint(NamedTuple):
    """A taint of a Node."""

    key: str
    effect: str
    value: str = ""


CORDON_TAINT = Taint("node.kubernetes.io/unschedulable", "NoSchedule")


class Toleration(NamedTuple):
    """A toleration of a pod. An empty key or effect matches all of them."""

    key: str = ""
    effect: str = ""
    value: str | None = None
    """None matches all values"""

    def matches(self, taint: Taint) -> bool:
        return self.key in {"", taint.key} and self.effect in {"", taint.effect} and self.value in {None, taint.value}


class Requirement(NamedTuple):
    """A NodeSelectorRequirement."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def value_on(self, node_name: str, labels: Mapping[str, str]) -> str | None:
        return node_name if self.key == NAME_FIELD else labels.get(self.key)

    def matches(self, node_name: str, labels: Mapping[str, str]) -> bool:
        value = self.value_on(node_name, labels)
        if value is None:
            return self.operator in {"NotIn", "DoesNotExist"}
        if self.operator in {"In", "NotIn"}:
            return (value in self.values) == (self.operator == "In")
        if self.operator in {"Gt", "Lt"}:
            return self._compares(value)
        return self.operator == "Exists"

    def _compares(self, value: str) -> bool:
        try:
            difference = int(value) - int(self.values[0])
        except ValueError, IndexError:
            return False
        return difference > 0 if self.operator == "Gt" else difference < 0


type NodeSelector = tuple[tuple[Requirement, ...], ...]
"""A node has to meet all requirements of at least one term. An empty term matches no node."""


class PersistentVolume(NamedTuple):
    """A PersistentVolume that holds the data of a claim."""

    name: str
    claim: str
    """`namespace/name`"""
    affinity: NodeSelector | None = None
    host_path: str = ""
    """the directory of a hostPath volume or a local volume"""
    zones: tuple[NodeSelector, ...] = ()
    """what its zone and region labels require of a node"""

    def __str__(self) -> str:
        return f"PersistentVolume {self.name}"

    @property
    def is_unpinned_host_path(self) -> bool:
        """An affinity for several nodes declares that they share the directory."""
        return bool(self.host_path) and self.affinity is None


type Volumes = Mapping[str, PersistentVolume]
"""By their claims. A retained volume is under its own name, because a new claim may have the name of its old one."""


class Partner(NamedTuple):
    """A pod that a PodAffinityTerm selects."""

    node: str
    placement: Placement | None
    """None if a drain leaves it on its node"""
    claims: tuple[str, ...]


class PodAffinityTerm(NamedTuple):
    """A term of a required pod affinity: a node needs the same value of `topology_key` as the node of a partner."""

    topology_key: str
    labels: str
    """a label selector for a list request"""
    namespaces: tuple[str, ...]
    """empty for all"""
    partners: frozenset[Partner] = frozenset()
    """without any, the term rules no node out"""


class Placement(NamedTuple):
    """The part of a pod's spec that rules nodes out. Only the scheduler knows whether the pod fits on the others."""

    selectors: tuple[NodeSelector, ...] = ()
    """a node has to match all of them"""
    tolerations: tuple[Toleration, ...] = ()
    pod_affinity: tuple[PodAffinityTerm, ...] = ()

    def selects(self, node_name: str, labels: Mapping[str, str]) -> bool:
        return all(_matches(selector, node_name, labels) for selector in self.selectors)

    def tolerates(self, taint: Taint) -> bool:
        return any(toleration.matches(taint) for toleration in self.tolerations)


def _matches(selector: NodeSelector, node_name: str, labels: Mapping[str, str]) -> bool:
    return any(term and all(requirement.matches(node_name, labels) for requirement in term) for term in selector)
