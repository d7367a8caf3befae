"""Warns about soaks that will test no application.

A *soak* is a wait after the first workers of a pool, its *canaries*, in which applications can show problems with the
new version. This module predicts from the plan; engine/loop/soak.py counts what a soak has really tested.
"""

from collections.abc import Iterator, Sequence

from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planner.applications import is_emptied_by_drain, soaks_of
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.steps.hooks import AfterUncordon
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.text.formatting import some_of

_ENOUGH_CANARIES = 2


def empty_soaks(plan: Plan) -> Iterator[PlanWarning]:
    """A warning with the reason and the remedy for each such soak. Hops that repeat a soak share one."""
    idle = set(plan.applications.idle_canaries if plan.applications else ())
    details: dict[str, str] = {}
    for stage, canaries in soaks_of(plan):
        names = [canary.name for canary in canaries]
        if not idle.issuperset(names):
            continue
        why = f"no application pod was Ready on {some_of(names)}"
        if is_emptied_by_drain(stage, canaries):
            why = f"the drain moves all applications off its only canary, {names[0]}"
        details[canaries[0].pool.name] = f"{why}; {_remedy(stage, canaries)}"
    for pool, detail in details.items():
        yield PlanWarning("empty-soak", f"The soak of pool {pool} is likely to test no application", detail, pool)


def _remedy(stage: Stage, canaries: Sequence[Worker]) -> str:
    if stage.steps_of(AfterUncordon):
        return "ignore this if your hook after-uncordon starts one there"
    # the last worker of a pool is never a canary
    if len(canaries) < _ENOUGH_CANARIES < len(canaries[0].pool.nodes):
        return "use two canaries: --canary 2, or `canary: 2` in a policy"
    return "a hook can start one there; see `kubectl upgrade-cp explain guides/hooks/put-an-application-on-a-canary`"
