"""Drains nodes one at a time if a PodDisruptionBudget does not allow enough disruptions for both drains."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.retry import retry_api
from kubectl_upgrade.facts.pods import must_move, read_pdbs
from kubectl_upgrade.model.text import several
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.draining.drain import guarded
from kubectl_upgrade.world import World


@dataclass(frozen=True, slots=True)
class NeededEvictions:
    """Evictions that a drain needs from one PodDisruptionBudget."""

    pods: int
    """the pods on this node that the PDB selects"""
    allowed: int
    """the disruptions that the PDB allowed just before the drain"""


@dataclass(slots=True)
class DrainTurns:
    """The drains in progress, each with the evictions that it needs from each PDB."""

    _draining: dict[str, dict[str, NeededEvictions]] = field(default_factory=dict)
    _ended: asyncio.Condition = field(default_factory=asyncio.Condition)

    @asynccontextmanager
    async def turn(self, world: World, name: str, waits: Callable[[str], None]) -> AsyncIterator[None]:
        """Wait until the node may be drained, and reserve its evictions for the duration of the block.

        If the drain has to wait, `waits` is called once with the reason.
        """
        reported = False
        while True:
            needs = await _needs(world, name)
            async with self._ended:
                conflict = self._conflict(needs)
                if not conflict:
                    self._draining[name] = needs
                    break
                if not reported:
                    waits(conflict)
                reported = True
                await self._ended.wait()
        try:
            yield
        finally:
            async with self._ended:
                del self._draining[name]
                self._ended.notify_all()

    def _conflict(self, needs: dict[str, NeededEvictions]) -> str:
        """Why a drain with these needs has to wait for another one; empty if it can start."""
        for other, theirs in self._draining.items():
            for budget in needs.keys() & theirs.keys():
                mine, its = needs[budget], theirs[budget]
                # the later drain saw fewer allowed disruptions, because the earlier one had already evicted pods
                allowed = max(mine.allowed, its.allowed)
                if mine.pods + its.pods > allowed:
                    return (
                        f"waiting for the drain of {other}: both nodes have pods of PodDisruptionBudget {budget}, "
                        f"which allows only {several(allowed, 'disruption')}"
                    )
        return ""


async def _needs(world: World, name: str) -> dict[str, NeededEvictions]:
    """The evictions that draining the node needs, by PDB.

    Empty if PDBs cannot be read, which is safe because the Eviction API enforces them anyway.
    """
    matchers = await retry_api(world.clock, lambda: read_pdbs(world.cluster))
    if isinstance(matchers, Unknown) or not matchers:
        return {}
    pods = await retry_api(world.clock, lambda: world.cluster.list("/api/v1/pods", fields=f"spec.nodeName={name}"))
    moving = [pod for pod in pods if must_move(pod) and not pod["metadata"].get("deletionTimestamp")]
    found = guarded(moving, matchers)
    # a PDB that never allows evictions blocks both drains anyway, so waiting would not help
    return {
        str(g.budget): NeededEvictions(len(chosen), g.budget.allowed)
        for g, chosen in found.items()
        if not g.budget.never
    }
