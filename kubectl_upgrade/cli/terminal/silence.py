"""Measures how long a command has printed nothing. A log gets a line at least every 30 seconds.

Three kinds of lines can end a silence. The more a line says, the sooner it is due, so the others are not needed.
"""

from dataclasses import dataclass

from kubectl_upgrade.cli.terminal.output import messages_printed

# the last failure of a wait; what a run is working on; any pending request
FAILURE_SECONDS, PROGRESS_SECONDS, LONGEST_SECONDS = 23.0, 25.0, 27.0


@dataclass(slots=True)
class Silence:
    """Call `seconds` regularly: a message counts from the first call after it."""

    _since: float = 0.0
    _messages: int = -1

    def seconds(self, now: float) -> float:
        if self._messages != messages_printed():
            self._since, self._messages = now, messages_printed()
        return now - self._since
