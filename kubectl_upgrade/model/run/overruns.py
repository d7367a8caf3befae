"""Reads from a run's journal which targets it has worked on while their maintenance window was closed."""

from collections import defaultdict
from dataclasses import dataclass, field
from datetime import datetime

from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.text.formatting import duration, some_of, visible


@dataclass(slots=True)
class Overruns:
    """Collects the entries about work outside a window."""

    _until: dict[tuple[str, str], datetime] = field(default_factory=dict)
    """a target's name and the start of a period → its end"""

    def take(self, event: journal_event.JournalEvent, at: datetime) -> None:
        """Update the state from any event of the journal."""
        if isinstance(event, journal_event.OutsideWindow):
            self._until[event.subject, event.since] = at

    def sentence(self) -> str:
        """Empty if the run has kept to its windows."""
        seconds = defaultdict[str, float](float)
        for (name, since), until in self._until.items():
            seconds[name] += (until - datetime.fromisoformat(since)).total_seconds()
        longest_first = sorted(seconds, key=lambda name: -seconds[name])
        names = some_of([f"{visible(name)} {duration(seconds[name])}" for name in longest_first])
        return names and f"Work outside the maintenance window: {names}."
