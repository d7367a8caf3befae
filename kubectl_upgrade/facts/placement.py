"""Rules out the nodes on which a pod can never be scheduled. Only the scheduler knows whether it fits on the others."""

from __future__ import annotations

from collections.abc import Mapping

from kubectl_upgrade.facts.pods import is_ready, selector
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.world import Json

_CORDON_TAINT = "node.kubernetes.io/unschedulable"
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def may_run_on(pod: Json, node: Json) -> bool:
    """Whether a replacement of the pod could be scheduled there. A cordon by this tool is temporary."""
    spec, metadata, node_spec = pod["spec"], node["metadata"], node.get("spec", {})
    labels = metadata.get("labels") or {}
    is_cordoned = node_spec.get("unschedulable") and CORDON_ANNOTATION not in (metadata.get("annotations") or {})
    taints = [one for one in node_spec.get("taints") or () if one["key"] != _CORDON_TAINT]
    terms = (((spec.get("affinity") or {}).get("nodeAffinity") or {}).get(_REQUIRED) or {}).get("nodeSelectorTerms")
    return (
        is_ready(node)
        and not is_cordoned
        and all(_tolerates(spec, taint) for taint in taints if taint["effect"] != "PreferNoSchedule")
        and (spec.get("nodeSelector") or {}).items() <= labels.items()
        and (not terms or any(_may_match(term, labels) for term in terms))
    )


def tolerates_cordon(pod: Json) -> bool:
    """Whether a replacement of the pod can be scheduled on a cordoned node."""
    return _tolerates(pod["spec"], {"key": _CORDON_TAINT, "effect": "NoSchedule"})


def _tolerates(spec: Json, taint: Json) -> bool:
    return any(
        one.get("key", "") in {"", taint["key"]} and one.get("effect", "") in {"", taint["effect"]}
        for one in spec.get("tolerations") or ()
    )


def _may_match(term: Json, labels: Mapping[str, str]) -> bool:
    expressions = [one for one in term.get("matchExpressions") or () if one["operator"] not in {"Gt", "Lt"}]
    return selector({"matchExpressions": expressions})(labels)
