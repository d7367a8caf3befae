"""Decides to which nodes an evicted pod can move. Checks, drains and the forecast all use this rule."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import islice

from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject
from kubectl_upgrade.model.cluster.placement import CORDON_TAINT, Placement, PodAffinityTerm, Requirement, Volumes
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.unknown import Maybe, Unknown

# a pod that has two nodes to go to survives the drain of either
_ENOUGH = 2


class Destinations:
    """The Linux nodes that take new pods. A volume that could not be read rules no node out."""

    def __init__(self, nodes: Iterable[NodeObject], volumes: Maybe[Volumes]) -> None:
        self._by_name = {node.name: node for node in nodes}
        self._nodes = [node for node in self._by_name.values() if _takes_pods(node)]
        self._volumes: Volumes = {} if isinstance(volumes, Unknown) else volumes
        self._allowed: dict[tuple[Placement, int | None], frozenset[str]] = {}
        self._domains: dict[PodAffinityTerm, set[str | None]] = {}
        self._by_label: dict[str, dict[str | None, list[NodeObject]]] = {}

    def of(self, pod: MovingPod) -> frozenset[str]:
        """Up to two nodes on which the pod's replacement may run. Its present node may be one of them."""
        return self._allowed_nodes(pod.placement, pod.claims, _ENOUGH)

    def all_of(self, pod: MovingPod) -> frozenset[str]:
        """Like `of`, without its limit."""
        return self._allowed_nodes(pod.placement, pod.claims, None)

    def _allowed_nodes(self, placement: Placement, claims: Sequence[str], limit: int | None) -> frozenset[str]:
        """Up to `limit` nodes that satisfy both the placement and the volumes of the claims. The result is cached."""
        volumes = (self._volumes[claim] for claim in claims if claim in self._volumes)
        of_volumes = (selector for volume in volumes for selector in (volume.affinity, *volume.zones) if selector)
        placement = placement._replace(selectors=(*placement.selectors, *of_volumes))
        if (placement, limit) not in self._allowed:
            near = [(term.topology_key, self._domains_of(term)) for term in placement.pod_affinity if term.partners]
            allowed = (
                node.name
                for node in self._candidates(placement)
                if _allows(placement, node) and all(node.labels.get(key) in domains for key, domains in near)
            )
            self._allowed[placement, limit] = frozenset(islice(allowed, limit))
        return self._allowed[placement, limit]

    def _domains_of(self, term: PodAffinityTerm) -> set[str | None]:
        """The values of the topology key on the nodes where the pods that the term selects are, or can move to."""
        if term not in self._domains:
            names = {partner.node for partner in term.partners}
            for placement, claims in {(partner.placement, partner.claims) for partner in term.partners}:
                if placement is not None:
                    names |= self._allowed_nodes(placement, claims, None)
            nodes = (self._by_name[name] for name in names & self._by_name.keys())
            self._domains[term] = {node.labels.get(term.topology_key) for node in nodes} - {None}
        return self._domains[term]

    def cannot_move(self, pod: MovingPod) -> bool:
        """Whether the pod's replacement has to wait until its node is uncordoned."""
        return self.of(pod) <= {pod.node} and not pod.placement.tolerates(CORDON_TAINT)

    def _candidates(self, placement: Placement) -> Sequence[NodeObject]:
        """Narrow the nodes down by a required label, or each local volume would be compared with every node."""
        required = (
            requirement for selector in placement.selectors if len(selector) == 1 for requirement in selector[0]
        )
        return min(map(self._may_meet, required), key=len, default=self._nodes)

    def _may_meet(self, requirement: Requirement) -> Sequence[NodeObject]:
        """The nodes that have the label, if the requirement is `In` with a single value. Otherwise all nodes."""
        if requirement.operator != "In" or len(requirement.values) != 1:
            return self._nodes
        if requirement.key not in self._by_label:
            by_value = self._by_label[requirement.key] = defaultdict(list)
            for node in self._nodes:
                by_value[requirement.value_on(node.name, node.labels)].append(node)
        return self._by_label[requirement.key][requirement.values[0]]


def _takes_pods(node: NodeObject) -> bool:
    """Whether new pods can be scheduled on the node. A cordon by this tool is temporary, so it does not count."""
    return node.ready and not node.windows and (not node.cordoned or CORDON_ANNOTATION in node.annotations)


def _allows(placement: Placement, node: NodeObject) -> bool:
    taints = (taint for taint in node.taints if taint.key != CORDON_TAINT.key)
    return placement.selects(node.name, node.labels) and all(map(placement.tolerates, taints))
