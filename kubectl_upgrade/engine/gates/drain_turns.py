"""Lets nodes whose drains would block each other take turns, before they are cordoned."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.pods.read import must_move
from kubectl_upgrade.model.cluster.nodes import Pdb
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.draining.delays import pods_by_budget
from kubectl_upgrade.steps.draining.drain import UncordonNode
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.workloads.evictions.holds import blocking_operator
from kubectl_upgrade.world.polling import Polls

# the number of a node's pods that each PodDisruptionBudget selects, as it was just before the drain
type Needs = Mapping[Pdb, int]
# this polls only the run's own state
_POLL_SECONDS = 1.0


@dataclass(slots=True)
class DrainTurns:
    """Decides which drains have to wait for others. There are two reasons to wait.

    Two drains do not overlap if together they need more disruptions than a PodDisruptionBudget (PDB) allows. And if an
    application's operator manages a PDB, it may not release two nodes at once, so the second one waits until the first
    is uncordoned.
    """

    _needs: dict[str, Needs] = field(default_factory=dict)
    _draining: set[str] = field(default_factory=set)
    _inherited: set[str] | None = None
    """nodes that an earlier apply has left cordoned. Their pods may be gone, so their needs are not known"""

    @asynccontextmanager
    async def turn(self, run: Run, name: str) -> AsyncIterator[None]:
        """Wait until the node may be drained, which the block then does."""
        while True:
            needs = await self._read_needs(run, name)
            conflict = self._conflict(run, name, needs)
            if not conflict:
                break
            run.notify_once(f"{name}: {conflict}")
            async for _ in Polls(run.world.clock, _POLL_SECONDS):
                if self._conflict(run, name, needs) != conflict:
                    break
        self._needs[name] = needs
        self._draining.add(name)
        if name not in run.cordon_order:
            run.cordon_order.append(name)
        try:
            yield
        except BaseException:
            run.cordon_order.remove(name)
            raise
        finally:
            self._draining.remove(name)

    def _conflict(self, run: Run, name: str, needs: Needs) -> str:
        """Why a drain with these needs has to wait for another node; empty if it can start."""
        mine = {str(budget): (budget.allowed, pods) for budget, pods in needs.items()}
        for other in (other for other in run.cordon_order if other in self._draining):
            for budget, pods in self._needs[other].items():
                seen, my_pods = mine.get(str(budget), (0, 0))
                # the later drain saw fewer allowed disruptions, because the earlier one had already evicted pods
                allowed = max(seen, budget.allowed)
                if my_pods and my_pods + pods > allowed:
                    return (
                        f"waiting for the drain of {other}: both nodes have pods of PodDisruptionBudget {budget}, "
                        f"which allows only {several(allowed, 'disruption')}"
                    )
        if name in run.cordon_order:
            return ""
        inherited = self._inherited or set()
        for other in run.out_of_service:
            if shared := blocking_operator(needs, needs if other in inherited else self._needs[other]):
                return (
                    f"waiting until {other} is uncordoned: the operator of PodDisruptionBudget {shared} may not "
                    "release both nodes at once"
                )
        return ""

    async def _read_needs(self, run: Run, name: str) -> Needs:
        """Count the node's evictable pods for each PDB.

        The result is empty if PDBs cannot be read, which is safe because the Eviction API enforces them anyway.
        """
        matchers = await run.api(run.health.pdbs.fresh)
        if isinstance(matchers, Unknown) or not matchers:
            return {}
        if self._inherited is None and any(matcher.budget.owner or matcher.budget.needs_all for matcher in matchers):
            await self._inherit(run)
        pods = await run.api(lambda: run.world.cluster.list("/api/v1/pods", fields=f"spec.nodeName={name}"))
        moving = [pod for pod in pods if must_move(pod) and not pod["metadata"].get("deletionTimestamp")]
        # a PDB that never allows evictions blocks both drains anyway, so waiting would not help
        return {
            matcher.budget: len(chosen)
            for matcher, chosen in pods_by_budget(moving, matchers).items()
            if not matcher.budget.never
        }

    async def _inherit(self, run: Run) -> None:
        """Find the nodes that an earlier apply has left cordoned, and put them first in the order of cordons."""
        nodes = await run.api(run.node_list.fresh)
        if self._inherited is None:
            self._inherited = {node.name for node in nodes if node.is_cordoned_by(run.short_id)} - self._needs.keys()
            run.cordon_order[:0] = sorted(self._inherited)


async def end_turn(call: StepCall[UncordonNode]) -> None:
    """Let the nodes continue that have waited for this one."""
    if call.node.name in call.run.cordon_order:
        call.run.cordon_order.remove(call.node.name)
