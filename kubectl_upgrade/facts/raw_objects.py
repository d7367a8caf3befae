"""Reads what objects of many kinds have in common."""

from collections.abc import Mapping

from kubectl_upgrade.world import Json


def namespaced_name(obj: Json) -> str:
    """`namespace/name`."""
    return f"{obj['metadata']['namespace']}/{obj['metadata']['name']}"


def labels_of(obj: Json) -> Mapping[str, str]:
    """Its labels; empty if it has none."""
    return obj["metadata"].get("labels") or {}


def annotations_of(obj: Json) -> Mapping[str, str]:
    """The annotations of an object, a pod template or an entry in a topology; empty if it has none."""
    return (obj.get("metadata") or {}).get("annotations") or {}


def condition_of(obj: Json, kind: str) -> Json:
    """The object's condition of this type; empty if it has none."""
    conditions = obj.get("status", {}).get("conditions") or []
    return next((condition for condition in conditions if condition["type"] == kind), {})


def is_ready(obj: Json) -> bool:
    """Whether the condition Ready of a pod or Node is true."""
    return condition_of(obj, "Ready").get("status") == "True"
