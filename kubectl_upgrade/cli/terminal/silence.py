"""Measures how long a command has printed nothing. A log must get a line at least every 30 seconds."""

from dataclasses import dataclass

from kubectl_upgrade.cli.terminal.output import messages_printed

# After how many seconds each kind of line is printed: why a wait keeps failing, what a run is working on, and any
# pending request. The most informative is due first, which usually makes the others unnecessary.
FAILURE_SECONDS, PROGRESS_SECONDS, LONGEST_SECONDS = 23.0, 25.0, 27.0


@dataclass(slots=True)
class Silence:
    """A stopwatch that restarts whenever `notify` has printed a message."""

    _since: float = 0.0
    _messages: int = -1

    def seconds(self, now: float) -> float:
        """Return the seconds since the last message. Call this regularly: a message is only noticed here."""
        if self._messages != messages_printed():
            self._since, self._messages = now, messages_printed()
        return now - self._since
