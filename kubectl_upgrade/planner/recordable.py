"""Refuses to write a blocked plan whose values would not match the schema of plan files."""

from dataclasses import replace

from kubectl_upgrade.documents.codec import decoder, encode
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.planfile.plan import Plan


def require_recordable(plan: Plan) -> None:
    """Raise PreflightError if a blocked plan would not match the schema, so that no command could read its file.

    What blocks a plan, such as a node without a supported package manager, may have no valid value in it.
    """
    checks = dict.fromkeys(entry.check for entry in plan.preflight if entry.result == "blocker")
    if not checks:
        return
    problems: list[Problem] = []
    decoder(Plan)(encode(replace(plan, preflight=())), (), problems)
    if problems:
        raise PreflightError(
            f"the plan is blocked by {', '.join(checks)}, and was not written because a plan file cannot describe "
            f"this cluster: {problems[0].told('the plan')}",
            fix="fix the cause, then plan again; `kubectl upgrade-cp explain CHECK` has the details",
        )
