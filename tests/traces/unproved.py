"""Lists what the simulation claims about actions and no recording has shown.

`python -m tests.traces.unproved` prints the list.
"""

import sys
from collections.abc import Iterable

from kubectl_upgrade.simulation.scripts.actions import ACTIONS, known_actions
from tests.traces.trace import Trace, load_all

ENDS = ("ends well", "fails", "is interrupted by a reboot")


def unproved(traces: Iterable[Trace]) -> list[str]:
    """Sorted lines `ACTION: END`."""
    shown = {(trace.action, _end(trace)) for trace in traces}
    claimed = {(action, end) for action in known_actions() for end in ENDS}
    return [f"{action}: {end}" for action, end in sorted(claimed - shown)]


def unrecorded(traces: Iterable[Trace]) -> list[str]:
    """The modelled actions of which no successful run on a real node is recorded."""
    return sorted(ACTIONS.keys() - {trace.action for trace in traces if trace.exit_code == 0})


def _end(trace: Trace) -> str:
    if trace.exit_code is None:
        return ENDS[2]
    return ENDS[1] if trace.exit_code else ENDS[0]


if __name__ == "__main__":
    sys.stdout.write("".join(f"{line}\n" for line in unproved(load_all())))
