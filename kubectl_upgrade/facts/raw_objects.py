"""Reads what objects of many kinds have in common."""

from kubectl_upgrade.world import Json


def namespaced_name(obj: Json) -> str:
    """`namespace/name`."""
    return f"{obj['metadata']['namespace']}/{obj['metadata']['name']}"


def condition_of(obj: Json, kind: str) -> Json:
    """The object's condition of this type; empty if it has none."""
    conditions = obj.get("status", {}).get("conditions") or []
    return next((condition for condition in conditions if condition["type"] == kind), {})


def is_ready(obj: Json) -> bool:
    """Whether the condition Ready of a pod or Node is true."""
    conditions = obj.get("status", {}).get("conditions") or []
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)
