"""Reads hostile plans as `show` does, and checks that a refusal is helpful."""

from kubectl_upgrade.cli.views.plan_review import review_text
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.review.stage_details import stages

NAME = "p.yaml"


def show_plan(data: bytes) -> str:
    """Return what `show` prints, or nothing if the plan is refused with its line and a fix. Other errors are bugs."""
    try:
        plan = load_checked(data, NAME)
    except PlanError as refusal:
        # a file that is no plan has no line to name
        if not (refusal.message.startswith((f"{NAME}:", f"{NAME} is ")) and refusal.fix):
            raise AssertionError(f"the refusal has no place or no fix: {refusal.message}") from refusal
        if not refusal.message.replace("\n", "").isprintable():
            raise AssertionError(f"the refusal contains control characters: {refusal.message!r}") from refusal
        return ""
    screen, details = review(plan, data), list(stages(plan))
    return "\n".join(review_text(screen, details, verbose=verbose) for verbose in (False, True))
