"""The edits that get no warning. Every other edit gets one, including those of fields that are added later."""

import re

from kubectl_upgrade.model.plan.inventory import nodes_of
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode

# docs/reference/plan-file.md lists all of these
MAY_INCREASE = frozenset(
    {"timeoutSeconds", "maxTimeoutSeconds", "limitSeconds", "stallSeconds", "recoveryLimitSeconds", "soakSeconds"}
)
MAY_DECREASE = frozenset({"maxUnavailable", "maxFailures", "workersAtOnce"})
# field → its most cautious value, to which it may always be changed
SAFEST = {
    "onTimeout": "stop",
    "emptyDir": "stop",
    "unmanagedPods": "stop",
    "unfinishedWork": "wait",
    "keepMajority": True,
    "pause": True,
}
# a timeout may also be shortened, down to this, if all that follows it is a stop
_AMPLE_SECONDS = 300


def is_harmless(plan: Plan, field: str, was: object, now: object, step: Step | None) -> bool:
    """Is this change known to remove no safeguard? A value is None if the field is not set.

    `step`: the edited step, if the field belongs to one.
    """
    if field in SAFEST:
        return now == SAFEST[field]
    if field in MAY_INCREASE:
        was = (was or 0) if field == "soakSeconds" else was
        if not isinstance(was, int) or not isinstance(now, int):
            return False
        is_ample = field == "timeoutSeconds" and now >= _AMPLE_SECONDS and not _evicts_at_timeout(plan, step)
        return now >= was or is_ample
    if field in MAY_DECREASE:
        return _is_no_more(plan, str(was), str(now))
    if field == "targets" and isinstance(was, list) and isinstance(now, list):
        # the invariants ensure that each control plane is still upgraded
        return len(was) == len(now) and {*was, *now} <= {node.name for node in plan.control_planes}
    return field == "stage"


def _evicts_at_timeout(plan: Plan, step: Step | None) -> bool:
    """Is this a drain that may evict the pods it has waited for in vain? Less time then means more lost work."""
    if not isinstance(step, DrainNode):
        return False
    may_delete_pods = step.unmanaged_pods == "delete" or bool(plan.consent.pods or plan.consent.names)
    return may_delete_pods or step.unfinished_work == "wait-then-evict" or step.failed_surge == "evict"


def _is_no_more(plan: Plan, was: str, now: str) -> bool:
    """Does this number or percentage mean no more nodes than before, in each pool and among all workers?"""
    if not all(re.fullmatch("[0-9]+%?", text) for text in (was, now)):
        return False
    sizes = [len(pool.nodes) for pool in plan.pools]
    return all(nodes_of(now, size) <= nodes_of(was, size) for size in {*sizes, sum(sizes)})
