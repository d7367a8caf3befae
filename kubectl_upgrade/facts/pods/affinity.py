"""Finds the *partners* of a pod: the pods that its required pod affinity selects."""

from dataclasses import dataclass, field, replace

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.placement import claims_of, placement_of
from kubectl_upgrade.facts.pods.read import UNFINISHED, must_move
from kubectl_upgrade.facts.shapes import PodShape
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.cluster.placement import Partner, PodAffinityTerm
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Cluster, Json


@dataclass(slots=True)
class PartnerReader:
    """Lists the pods of each term once."""

    cluster: Cluster
    _terms: dict[PodAffinityTerm, PodAffinityTerm] = field(default_factory=dict)

    async def with_partners(self, pod: MovingPod) -> MovingPod:
        """The pod with the partners of its terms filled in, as far as they can be read."""
        if not pod.placement.pod_affinity:
            return pod
        terms = tuple([await self._filled(term) for term in pod.placement.pod_affinity])
        return replace(pod, placement=pod.placement._replace(pod_affinity=terms))

    async def _filled(self, term: PodAffinityTerm) -> PodAffinityTerm:
        if term not in self._terms:
            partners = set[Partner]()
            for path in [f"/api/v1/namespaces/{name}/pods" for name in term.namespaces] or ["/api/v1/pods"]:
                listed = self.cluster.list_mapped(path, _partner, shape=PodShape, labels=term.labels, fields=UNFINISHED)
                if isinstance(found := await unless_forbidden(listed, "list pods"), Unknown):
                    return term
                partners.update(found)
            self._terms[term] = term._replace(partners=frozenset(partners))
        return self._terms[term]


def _partner(pod: Json) -> Partner:
    placement = placement_of(pod) if must_move(pod) else None
    return Partner(pod["spec"].get("nodeName", ""), placement, claims_of(pod))
