"""Reads what objects of many kinds have in common."""

from kubectl_upgrade.world import Json


def namespaced_name(obj: Json) -> str:
    """`namespace/name`."""
    return f"{obj['metadata']['namespace']}/{obj['metadata']['name']}"


def is_ready(obj: Json) -> bool:
    """Whether the condition Ready of a pod or Node is true."""
    conditions = obj.get("status", {}).get("conditions") or []
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)
