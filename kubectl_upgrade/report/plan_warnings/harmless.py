"""The edits that get no warning. Every other edit gets one, including those of fields that are added later."""

from __future__ import annotations

import re

from kubectl_upgrade.planfile.plan import Plan

# docs/review.md lists all of these
MAY_INCREASE = frozenset(
    {"timeoutSeconds", "maxTimeoutSeconds", "limitSeconds", "stallSeconds", "recoveryLimitSeconds", "soakSeconds"}
)
MAY_DECREASE = frozenset({"maxUnavailable", "maxFailures", "atOnce"})
SAFEST = {
    "onTimeout": "stop",
    "emptyDir": "stop",
    "unmanagedPods": "stop",
    "unfinishedWork": "wait",
    "keepMajority": True,
    "everyWorker": True,
    "pause": True,
}
# a timeout may also be shortened, down to this
_AMPLE_SECONDS = 300


def is_harmless(plan: Plan, field: str, was: object, now: object) -> bool:
    """Is this change known to remove no safeguard? A value is None if the field is not set."""
    if field in SAFEST:
        return now == SAFEST[field]
    if field in MAY_INCREASE:
        was = (was or 0) if field == "soakSeconds" else was
        if not isinstance(was, int) or not isinstance(now, int):
            return False
        return now >= (min(was, _AMPLE_SECONDS) if field == "timeoutSeconds" else was)
    if field in MAY_DECREASE:
        return _is_fewer(str(was), str(now))
    if field == "targets" and isinstance(was, list) and isinstance(now, list):
        # the invariants ensure that each control plane is still upgraded
        return len(was) == len(now) and {*was, *now} <= {node.name for node in plan.control_planes}
    return field == "stage"


def _is_fewer(was: str, now: str) -> bool:
    """Compare two numbers or two percentages. A percentage is always at least one node."""
    before, after = (re.fullmatch("([0-9]+)(%?)", text) for text in (was, now))
    if before is None or after is None:
        return False
    return int(after[1]) <= int(before[1]) if before[2] == after[2] else now == "1"
