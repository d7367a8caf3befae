"""Parse a kubeadm configuration that has several documents."""

from typing import Any

import yaml


def documents(text: str) -> dict[str, Any]:
    return {document["kind"]: document for document in yaml.safe_load_all(text)}
