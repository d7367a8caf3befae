"""Watches for nodes that get DiskPressure during a run, and reports them. The health gate judges the effects."""

import asyncio
from contextlib import suppress

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_disk_pressure
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.run import journal_event

# The list of a large cluster is requested less often. By default, a kubelet keeps the condition for five minutes.
_SHORTEST_PAUSE, _LONGEST_PAUSE, _SECONDS_PER_NODE = 10, 240, 0.5


async def watch_disk_pressure(run: Run) -> None:
    """Watch until this is cancelled."""
    before: dict[str, bool] = {}
    while True:
        with suppress(UpgradeError):
            pressures = await read_disk_pressure(run.world.probe or run.world.cluster)
            began = [name for name, pressure in pressures.items() if pressure and before.get(name) is False]
            before = pressures
            for name in began:
                run.note(f"warning: {name} has DiskPressure, so its kubelet may evict pods; free up disk space there")
                await asyncio.shield(run.history.record(journal_event.DiskPressure(name)))
        await run.world.clock.sleep(min(max(_SHORTEST_PAUSE, len(before) * _SECONDS_PER_NODE), _LONGEST_PAUSE))
