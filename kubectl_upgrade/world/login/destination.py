"""The host that ssh connects to for each node, as `--ssh-to` defines it."""

import re
from collections.abc import Mapping
from functools import cache

from kubectl_upgrade.model.cluster.endpoint import may_be_a_node
from kubectl_upgrade.model.errors import NodeUnreachableError
from kubectl_upgrade.world import Machine

HOST = re.compile(r"[A-Za-z0-9:][A-Za-z0-9._:-]{0,252}")
_SHORTHANDS = {"address": "{address}", "name": "{name}"}
_EXPECTED = "expected: address, name, a pattern such as {name}.example.com, or a list such as cp1=master,w1=node01"


@cache
def parse_destinations(text: str) -> Mapping[str, str]:
    """The pattern for each node that is named; the empty name has the one for all others. Raises ValueError."""
    patterns: dict[str, str] = {}
    for entry in text.split(","):
        node, _, pattern = (part.strip() for part in entry.rpartition("="))
        pattern = _SHORTHANDS.get(pattern, pattern)
        example = _filled(pattern, Machine("a", "1"))
        # without a placeholder, all other nodes would be the same host
        if node in patterns or not HOST.fullmatch(example) or (not node and example == pattern):
            raise ValueError(_EXPECTED)
        patterns[node] = pattern
    return {"": "{address}", **patterns}


def destination_of(machine: Machine, setting: str) -> str:
    """The name or address that ssh connects to. Raises NodeUnreachableError if it is neither."""
    patterns = parse_destinations(setting)
    pattern = patterns.get(machine.name, patterns[""])
    # a repair may know only a node's address
    nameless = "{name}" in pattern and machine.name == machine.address and may_be_a_node(machine.address)
    destination = machine.address if nameless else _filled(pattern, machine)
    if not HOST.fullmatch(destination):
        raise NodeUnreachableError(
            f"connecting to {machine.name}: {destination!r} is not an address",
            "check its InternalIP with kubectl get nodes -o wide, or connect by name (--ssh-to name)",
        )
    return destination


def _filled(pattern: str, machine: Machine) -> str:
    return re.sub(r"\{(name|address)\}", lambda match: getattr(machine, match[1]), pattern)
