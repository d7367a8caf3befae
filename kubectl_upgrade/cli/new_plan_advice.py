"""Completes the advice to create a new plan with the command for it.

Steps and scripts on nodes give that advice without knowing the plan's target, so it is recognized by its words.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from kubectl_upgrade.model.continuing import plan_command
from kubectl_upgrade.model.errors import UpgradeError

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan

_ADVICE = re.compile(r"\bnew plan\b|(?<!its )\bplan`? (again|without)\b")


def with_plan_command(plan: Plan, error: UpgradeError) -> str:
    """The error's fix, followed by how to create the new plan if the error asks for one."""
    text = f"{error} {error.fix}"
    if not _ADVICE.search(text) or (plan.is_rollback and "upgrade-cp rollback" in text):
        return error.fix
    advice = "for a new plan, repeat the flags in this plan's header"
    if plan.is_rollback:
        advice += ": kubectl upgrade-cp rollback -o new.yaml"
    elif not plan.is_maintenance:
        advice += f", and keep the version: {plan_command(plan.cluster.to)}"
    return f"{error.fix}\n      {advice}".lstrip()


@contextmanager
def advising_on_new_plan(plan: Plan) -> Iterator[None]:
    """Complete the fix of an error in this block."""
    try:
        yield
    except UpgradeError as error:
        error.fix = with_plan_command(plan, error)
        raise
