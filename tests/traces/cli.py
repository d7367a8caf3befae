"""The plugin's command line with nodes that record actions: `python -m tests.traces.cli apply …`.

`TRACES=FILE` records every action. `COLLECT_TRACES=DIRECTORY` records only those that lack a recording, so that it
costs a run little time; `python -m tests.traces.collect DIRECTORY` imports them.
"""

import os
from dataclasses import replace
from pathlib import Path

from kubectl_upgrade.cli.connecting import connection
from kubectl_upgrade.cli.main import main
from kubectl_upgrade.world import World
from tests.traces.trace import Trace, append, load_all
from tests.traces.tracing import TracingNodes
from tests.traces.unproved import unrecorded


class RecordingConnection(connection.Connection):
    """Wraps the connection to the nodes in a recorder."""

    def world(self) -> World:
        real = super().world()
        only = None if "TRACES" in os.environ else unrecorded(load_all())
        return replace(real, nodes=TracingNodes(real.nodes, real.cluster, real.clock, _keep, only))


def _keep(trace: Trace) -> None:
    """Save each trace at once, as the process may be killed."""
    trace = replace(trace, load=round(os.getloadavg()[0] / (os.cpu_count() or 1), 1))
    if "TRACES" in os.environ:
        append(Path(os.environ["TRACES"]), trace)
    if "COLLECT_TRACES" in os.environ:
        append(Path(os.environ["COLLECT_TRACES"], f"{os.getpid()}.jsonl"), trace)


if __name__ == "__main__":
    connection.Connection = RecordingConnection  # type: ignore[misc]  # the one place where commands get their world
    main()
