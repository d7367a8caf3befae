"""Reads what ties pods to nodes: their own spec, and their PersistentVolumes."""

from collections.abc import Iterator, Mapping
from functools import lru_cache

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.shapes import VolumeShape
from kubectl_upgrade.model.cluster.placement import (
    NAME_FIELD,
    NodeSelector,
    PersistentVolume,
    Placement,
    PodAffinityTerm,
    Requirement,
    Toleration,
    Volumes,
)
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
# pods with the same requirements share one object
_placement = lru_cache(10_000)(Placement)
_SELECTOR_SYNTAX = {
    "In": "{key} in ({values})",
    "NotIn": "{key} notin ({values})",
    "Exists": "{key}",
    "DoesNotExist": "!{key}",
}
# the labels of a PersistentVolume that the scheduler's plugin VolumeZone reads → the label that has replaced each
_ZONE_LABELS = {
    f"{prefix}.kubernetes.io/{scope}": f"topology.kubernetes.io/{scope}"
    for prefix in ("topology", "failure-domain.beta")
    for scope in ("zone", "region")
}


def placement_of(pod: Json) -> Placement:
    """The requirements in the pod's own spec."""
    spec, selectors = pod["spec"], list[NodeSelector]()
    if labels := spec.get("nodeSelector"):
        selectors.append((tuple(Requirement(key, "In", (value,)) for key, value in labels.items()),))
    if required := ((spec.get("affinity") or {}).get("nodeAffinity") or {}).get(_REQUIRED):
        selectors.append(_node_selector(required))
    tolerations = list(map(_toleration, spec.get("tolerations") or ()))
    # Kubernetes' own controllers copy a nodeName from their template, but an operator may choose another one next time.
    if node_name_manager(pod) == "kube-controller-manager":
        selectors.append(((Requirement(NAME_FIELD, "In", (spec["nodeName"],)),),))
        tolerations.append(Toleration(effect="NoSchedule"))  # its replacement bypasses the scheduler
    terms = ((spec.get("affinity") or {}).get("podAffinity") or {}).get(_REQUIRED) or ()
    pod_affinity = tuple(_pod_affinity_term(term, pod["metadata"]["namespace"]) for term in terms)
    return _placement(tuple(selectors), tuple(tolerations), pod_affinity)


def _pod_affinity_term(raw: Json, own_namespace: str) -> PodAffinityTerm:
    """Parse a term of a pod affinity.

    A namespaceSelector counts as all namespaces, so that it never rules a node out by mistake.
    """
    chosen = raw.get("labelSelector") or {}
    labels = [f"{key}={value}" for key, value in (chosen.get("matchLabels") or {}).items()]
    for key, operator, values in _term(chosen):
        labels.append(_SELECTOR_SYNTAX[operator].format(key=key, values=",".join(values)))
    namespaces = () if raw.get("namespaceSelector") is not None else raw.get("namespaces") or (own_namespace,)
    return PodAffinityTerm(raw["topologyKey"], ",".join(labels), tuple(namespaces))


def node_name_manager(pod: Json) -> str:
    """Who created the pod with a nodeName; empty if nobody did. The scheduler's binding is not in managedFields."""
    entries = pod["metadata"].get("managedFields") or ()
    naming = (entry for entry in entries if "f:nodeName" in (entry.get("fieldsV1") or {}).get("f:spec", {}))
    return next((entry.get("manager", "unknown") for entry in naming), "")


def claims_of(pod: Json) -> tuple[str, ...]:
    """`namespace/name` of the pod's PersistentVolumeClaims. A replacement gets new ephemeral volumes instead."""
    sources = (volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes") or ())
    return tuple(f"{pod['metadata']['namespace']}/{source['claimName']}" for source in sources if source)


async def list_volumes(cluster: Cluster) -> Volumes:
    """List the bound PersistentVolumes by `namespace/name` of their claim, and the retained ones by their own name.

    A PersistentVolume names its claim, so the claims need not be read.
    """
    return dict(await cluster.list_mapped("/api/v1/persistentvolumes", _keyed_volume, shape=VolumeShape))


async def read_volumes(cluster: Cluster) -> Maybe[Volumes]:
    """Like `list_volumes`, but Unknown instead of an error, for callers that can do without the volumes."""
    volumes = await unless_forbidden(list_volumes(cluster), "list persistentvolumes")
    return Unknown(volumes.reason, needed=False) if isinstance(volumes, Unknown) else volumes


def _keyed_volume(raw: Json) -> tuple[str, PersistentVolume] | None:
    spec, phase = raw["spec"], raw.get("status", {}).get("phase")
    is_retained = phase == "Released" and spec.get("persistentVolumeReclaimPolicy") == "Retain"
    if phase != "Bound" and not (is_retained and spec.get("claimRef")):
        return None
    required = (spec.get("nodeAffinity") or {}).get("required")
    volume = PersistentVolume(
        name=raw["metadata"]["name"],
        claim=f"{spec['claimRef']['namespace']}/{spec['claimRef']['name']}",
        affinity=_node_selector(required) if required else None,
        host_path=(spec.get("hostPath") or spec.get("local") or {}).get("path", ""),
        zones=tuple(_zone_selectors(raw["metadata"].get("labels") or {})),
    )
    return volume.name if is_retained else volume.claim, volume


def _zone_selectors(labels: Mapping[str, str]) -> Iterator[NodeSelector]:
    """Convert a volume's zone and region labels into node selectors.

    A node has to have each of these labels of a volume, or no such label at all. A value may list several zones.
    """
    unlabelled = tuple(Requirement(key, "DoesNotExist") for key in _ZONE_LABELS)
    for key, successor in _ZONE_LABELS.items():
        if all(zones := tuple(labels.get(key, "").split("__"))):
            by_successor = Requirement(key, "DoesNotExist"), Requirement(successor, "In", zones)
            yield (Requirement(key, "In", zones),), by_successor, unlabelled


def _node_selector(raw: Json) -> NodeSelector:
    return tuple(map(_term, raw.get("nodeSelectorTerms") or ()))


def _term(raw: Json) -> tuple[Requirement, ...]:
    entries = (*(raw.get("matchExpressions") or ()), *(raw.get("matchFields") or ()))
    return tuple(Requirement(entry["key"], entry["operator"], tuple(entry.get("values") or ())) for entry in entries)


def _toleration(raw: Json) -> Toleration:
    """Parse a toleration. Its value is None if it tolerates any.

    The operators Gt and Lt count like Exists, so that they never rule a node out by mistake.
    """
    is_equal = raw.get("key") and raw.get("operator", "Equal") in {"", "Equal"}
    return Toleration(raw.get("key", ""), raw.get("effect", ""), raw.get("value", "") if is_equal else None)
