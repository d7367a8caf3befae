"""`apply --digest`: the plan must be the one that was reviewed."""

import re

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import PlanError

_PREFIX = "sha256:"
_WHOLE = re.compile(rf"{_PREFIX}[0-9a-f]{{64}}")


def pinned_digest(typed: str | None) -> str:
    """The value of --digest as `show` prints it. The prefix is optional, and case does not matter."""
    if typed == "":  # usually a shell variable that is not set
        notify("warning: --digest is empty, so the plan is not compared with the one that was reviewed")
    if not typed:
        return ""
    text = typed.strip().lower()
    return _PREFIX + text if re.fullmatch("[0-9a-f]*", text) else text


def require_digest(pinned: str, actual: str, name: str, fix: str) -> None:
    """Raise PlanError unless the file or directory `name` has the pinned digest. `fix` is for one that has changed.

    An abbreviated digest is refused: with enough attempts, another plan can be made to have the same beginning.
    """
    if pinned in {"", actual}:
        return
    beginning = pinned_digest(pinned.rstrip(".…") or None)
    if len(beginning) > len(_PREFIX) and actual.startswith(beginning):
        raise PlanError(
            f"--digest {pinned} is abbreviated; the whole digest of {name} is {actual}",
            fix="pass all 64 digits from the review, because the first ones do not prove that nothing has changed",
        )
    if not _WHOLE.fullmatch(pinned):
        raise PlanError(
            f"--digest {pinned} is not `{_PREFIX}` and 64 hexadecimal digits; {name} has digest {actual}",
            fix="pass the whole digest that `show` or `validate` printed for the review",
        )
    raise PlanError(f"{name} has digest {actual}, not {pinned}", fix=fix)
