"""Progress of work that is repeated for each plan of a wave."""

import time

from kubectl_upgrade.cli.terminal.output import notify

# no command is silent for longer than three seconds
QUIET_SECONDS = 2.0


class Counter:
    """Prints `reading plans: 120 of 1000` every two seconds. Quick work prints nothing."""

    def __init__(self, doing: str, total: int) -> None:
        self._doing = doing
        self._total = total
        self._done = 0
        self._printed_at = time.monotonic()

    def advance(self) -> None:
        """Count one more plan as finished."""
        self._done += 1
        if time.monotonic() - self._printed_at >= QUIET_SECONDS:
            notify(f"{self._doing}: {self._done} of {self._total}")
            self._printed_at = time.monotonic()
