"""A warning, and the names that warnings can have."""

from collections.abc import Collection
from typing import Literal, NamedTuple, get_args

# docs/reference/plan-file.md describes each one. Users type them after --allow, so they are never renamed
Kind = Literal[
    "blocker",
    "expired-waiver",
    "no-backup",
    "nodes-left-behind",
    "unmanaged-pods",
    "max-unavailable",
    "max-failures",
    "short-timeout",
    "data-lost",
    "objects-lost",
    "settings-lost",
    "empty-soak",
    "outdated-finding",
    "removed",
    "moved",
    "nodes-removed",
    "nodes-moved",
    "edited",
    "no-checksums",
    "waiver",
    "no-unit",
    "short-window",
]
KINDS: tuple[str, ...] = get_args(Kind)
# `apply` refuses a plan with one of these, so they cannot be allowed
REFUSED = frozenset({"blocker", "expired-waiver"})


class PlanWarning(NamedTuple):
    """Something that a reviewer must know before approving a plan."""

    kind: Kind
    text: str
    """what it means. It names no nodes, so that it is the same for all clusters with this problem"""
    detail: str = ""
    """the nodes and values in this plan"""
    subject: str = ""
    """the check, step, pool or field that it is about"""

    @property
    def name(self) -> str:
        """`no-backup`, or `waiver/cgroup-v1`."""
        return f"{self.kind}/{self.subject}" if self.subject else self.kind

    @property
    def refused(self) -> bool:
        """Does `apply` refuse the plan for this?"""
        return self.kind in REFUSED

    def is_allowed(self, allowed: Collection[str]) -> bool:
        """Do these values of --allow cover it?"""
        return not self.refused and (self.kind in allowed or self.name in allowed)

    def __str__(self) -> str:
        return f"{self.text}{f': {self.detail}' if self.detail else ''}. [{self.name}]"
