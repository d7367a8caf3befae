"""The findings of a diagnosis, and the checks that they belong to."""

from datetime import UTC, datetime
from typing import Literal

from kubectl_upgrade.checks import Result
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.discovery.node_state import is_node_name
from kubectl_upgrade.text.formatting import visible

# docs/guides/recovery.md describes each one
Check = Literal[
    "cluster-identity",
    "node-clock",
    "free-space",
    "container-runtime",
    "kubelet-stopped",
    "static-pods",
    "load-balancer",
    "node-not-ready",
    "pod-network",
    "certificate-authority",
    "expired-certificates",
    "control-plane-gone",
    "unreachable-node",
    "etcd-member",
    "etcd-quorum",
    "etcd-space",
    "restore-source",
    "unfinished-run",
]


def finding(result: Result, check: Check, node: str, message: str, fix: str = "") -> PreflightEntry:
    """A finding as a plan contains it. `node` is empty if it is about the whole cluster."""
    where = node if is_node_name(node) else None
    return PreflightEntry(check=check, result=result, node=where, message=visible(message), fix=visible(fix))


def line_of(entry: PreflightEntry) -> str:
    """A finding as part of an error message, with its fix on a second line."""
    where = f"{entry.node}: " if entry.node else ""
    return f"{entry.check}: {where}{entry.message}" + (f"\n    -> {entry.fix}" if entry.fix else "")


def timestamp(seconds: int) -> str:
    """A node's time in the format of a plan."""
    return f"{datetime.fromtimestamp(min(max(seconds, 0), 2**35), UTC):%Y-%m-%dT%H:%M:%SZ}"
