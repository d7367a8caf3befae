"""Prints the progress of work that is repeated for each plan of a directory."""

import sys
import time

from kubectl_upgrade.cli.terminal.output import notify

# a terminal must never be silent for longer than three seconds
TERMINAL_SECONDS = 2.0
# a log must get a line every 30 seconds, even if two counters in a row each finish just before their first line
_LOG_SECONDS = 12.0


def quiet_seconds() -> float:
    """How long work may take before its progress is printed."""
    return TERMINAL_SECONDS if sys.stderr.isatty() else _LOG_SECONDS


class Counter:
    """Prints `reading plans: 120 of 1000` at intervals. Quick work prints nothing."""

    def __init__(self, doing: str, total: int) -> None:
        self._doing = doing
        self._total = total
        self._done = 0
        self._quiet = quiet_seconds()
        self._printed_at = time.monotonic()

    def advance(self) -> None:
        """Count one more plan as finished."""
        self._done += 1
        if time.monotonic() - self._printed_at >= self._quiet:
            notify(f"{self._doing}: {self._done} of {self._total}")
            self._printed_at = time.monotonic()
