"""Checksums of the facts in a plan. For these it is enough to know which one was edited, not what it was before."""

import hashlib
import json
from typing import Any


def checksum(value: object) -> str:
    """The checksum of plain data."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:8]


def entries_of(key: str, value: Any) -> dict[str, Any]:
    """The nodes, settings or findings in an encoded field of a plan, by name. Empty for other fields.

    A worker includes the properties of its pool, except for the pool's name.
    """
    entries: dict[str, Any] = {}
    if key == "clusterConfiguration":
        entries = dict(value)
    elif key == "controlPlanes":
        entries = {node["name"]: node for node in value}
    elif key == "pools":
        entries = {node["name"]: {**pool, "nodes": None, **node} for pool in value for node in pool["nodes"]}
    elif key == "preflight":
        for finding in value:
            entries.setdefault(finding["check"], []).append(finding)
    return entries
