"""Decides from the API's answers whether a cluster is up, and says what is missing."""

import http.client
from collections.abc import Mapping
from typing import Any


def nodes(answer: Mapping[str, Any], boot_ids: Mapping[str, str]) -> str:
    """The nodes that are not Ready, or have not reported since their last boot."""
    known = {node["metadata"]["name"]: node["status"] for node in answer["items"]}
    wrong = []
    for name, boot_id in boot_ids.items():
        status = known.get(name)
        if status is None:
            wrong.append(f"{name}: no such node yet")
        elif status.get("nodeInfo", {}).get("bootID") != boot_id:
            wrong.append(f"{name}: not heard of since its boot")
        elif not _ready(status):
            wrong.append(f"{name}: not Ready")
    return "; ".join(wrong)


def api_server(answer: tuple[int, Any]) -> str:
    """Why an API server is not ready, or an empty string."""
    code, text = answer
    return "" if code == http.client.OK else f"/readyz: {code}: {text}"


def pods(answer: Mapping[str, Any]) -> str:
    """The pods that are not Ready."""
    return "; ".join(f"{pod['metadata']['name']}: not Ready" for pod in answer["items"] if not _ready(pod["status"]))


def dns_pods(answer: Mapping[str, Any]) -> str:
    """Whether CoreDNS has no pods yet. A single node can be Ready before the controller manager has started."""
    return "" if any(pod["metadata"]["name"].startswith("coredns-") for pod in answer["items"]) else "none exists yet"


def _ready(status: Mapping[str, Any]) -> bool:
    return any(part["type"] == "Ready" and part["status"] == "True" for part in status.get("conditions", []))
