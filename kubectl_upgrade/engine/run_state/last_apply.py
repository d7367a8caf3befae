"""What the lock and the journal record about a run's latest `apply`, for `status`. No decision of a run reads it."""

import json
import re
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import Literal

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.engine.run_state.stored_json import decode_json
from kubectl_upgrade.model.errors import StoppedError, UpgradeError, WindowClosedError

_REASON_LENGTH = 300
# a digest, a stage or a worker
_VALUE = re.compile(r"[a-z0-9][A-Za-z0-9.:/-]{0,400}")


@dataclass(frozen=True, slots=True, kw_only=True)
class LastApply:
    """How that `apply` has ended, and the command that continues its work."""

    state: Literal["running", "waiting", "paused", "failed"] = "running"
    """`running` includes a client that was killed"""
    ended: str = ""
    reason: str = ""
    resumable: bool = True
    command: ApplyCommand = field(default_factory=ApplyCommand)

    @staticmethod
    def ended_by(error: UpgradeError, command: ApplyCommand, now: datetime) -> LastApply:
        """The record of an `apply` with these arguments that exits with this error."""
        return LastApply(
            state=state_of_stop(error),
            ended=now.isoformat(timespec="seconds"),
            reason=short_reason(error.message),
            resumable=error.resumable,
            command=command.after(error).for_later(),
        )

    def for_lock(self) -> LastApply:
        """The part that other machines get to see."""
        return replace(self, command=self.command.for_others())

    def encode(self) -> str:
        """The stored text. A path may contain bytes that are not UTF-8, which only the standard library escapes."""
        return json.dumps(asdict(self), separators=(",", ":"))

    @staticmethod
    def decode(text: str) -> LastApply | None:
        """Parse the stored text, or return None if it is missing or invalid.

        Its values are validated because operators copy them into commands.
        """
        last = decode_json(text, LastApply)
        if last is None:
            return None
        values = filter(None, (last.command.digest, last.command.pause_after, *last.command.only))
        return last if all(map(_VALUE.fullmatch, values)) else None


def state_of_stop(error: UpgradeError) -> Literal["waiting", "paused", "failed"]:
    """The state in which this error leaves a run."""
    if isinstance(error, WindowClosedError):
        return "waiting"
    return "paused" if isinstance(error, StoppedError) else "failed"


def short_reason(message: str) -> str:
    """An error's first line, and the first item of a list that it introduces. A script's output is left out."""
    # a script's output follows these words, as in "... exited 1. Last output:"
    first, _, rest = re.split(r"\W{0,2}(?:Last output|Its last lines)", message, maxsplit=1)[0].partition("\n")
    if first.endswith(":"):
        first += " " + rest.partition("\n")[0].strip()
    reason = first.rstrip(": ")
    return reason if len(reason) <= _REASON_LENGTH else f"{reason[:_REASON_LENGTH]}..."
