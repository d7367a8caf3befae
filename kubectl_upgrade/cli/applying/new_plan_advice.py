"""Completes the advice to create a new plan with the command for it.

Steps and scripts on nodes give that advice without knowing the plan's target, so it is recognized by its words.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from kubectl_upgrade.model.errors import UpgradeError

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan

# `a new plan`, `plan again` or `plan without ...`, but not `apply its plan again`
_ADVICE = re.compile(r"\bnew plan\b|(?<!its )\bplan`? (again|without)\b")


def with_plan_command(plan: Plan, error: UpgradeError) -> str:
    """The error's fix, followed by how to create the new plan if the error asks for one."""
    from kubectl_upgrade.planner.plan_again import plan_again

    if not _ADVICE.search(f"{error} {error.fix}"):
        return error.fix
    return f"{error.fix}\n      for a new plan, start from this one's choices: {plan_again(plan)}".lstrip()


@contextmanager
def advising_on_new_plan(plan: Plan) -> Iterator[None]:
    """Complete the fix of an error in this block."""
    try:
        yield
    except UpgradeError as error:
        error.fix = with_plan_command(plan, error)
        raise
