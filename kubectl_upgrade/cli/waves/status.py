"""`status DIR`: prints one table for all clusters of a *wave*, which is a directory with one plan for each."""

import select
import sys
from pathlib import Path

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal.output import Output, as_text, json_line
from kubectl_upgrade.cli.waves.counter import quiet_seconds
from kubectl_upgrade.cli.waves.directory import read_wave
from kubectl_upgrade.cli.waves.flags import require_no_single_cluster
from kubectl_upgrade.cli.waves.survey import survey
from kubectl_upgrade.cli.waves.table import wave_data, wave_table

# each poll lists all Nodes to count their versions, so large clusters are polled less often
_POLL_SECONDS, _NODES_PER_SECOND, _LONGEST_PAUSE = 5.0, 20, 60.0


def wave_status(directory: Path, connection: Connection, output: Output, *, watch: bool) -> None:
    """Print the table. `watch`: print it again after each change, for as long as a cluster is running."""
    require_no_single_cluster(connection)
    wave = read_wave(directory)
    shown, was_running = "", False
    while True:
        states = survey(wave, connection, quiet_seconds())
        if output == "text":
            text = "\n".join(wave_table(wave, states, sys.stdout, nodes=True))
        elif output == "json":
            text = json_line(wave_data(wave, states))
        else:
            text = "---\n" + as_text(wave_data(wave, states), "yaml").rstrip()
        if text != shown:
            separator = "\n" if shown and output == "text" else ""
            print(f"{separator}{text}", file=sys.stdout, flush=True)
        # between two clusters, none is running for a moment
        running = any(cluster.state == "running" for cluster in states.values())
        if not watch or not (running or was_running):
            return
        shown, was_running = text, running
        nodes = max(cluster.nodes or 0 for cluster in states.values())
        select.select([], [], [], min(max(_POLL_SECONDS, nodes / _NODES_PER_SECOND), _LONGEST_PAUSE))
