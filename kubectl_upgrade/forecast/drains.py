"""Evaluates drains in the order of the plan, with as many nodes at once as the plan allows."""

from collections import Counter, deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kubectl_upgrade.facts.pods.images import read_pod_images
from kubectl_upgrade.facts.pods.read import by_namespace, read_pdbs
from kubectl_upgrade.forecast.census import read_census
from kubectl_upgrade.forecast.cluster_copy import ClusterCopy, CopyError, Relay, TimeLimitError
from kubectl_upgrade.forecast.drain_rules import DrainRules, Move, allowed_evictions
from kubectl_upgrade.forecast.result import Forecast
from kubectl_upgrade.forecast.scheduler import Scheduler
from kubectl_upgrade.forecast.workloads import Workloads
from kubectl_upgrade.model.cluster.nodes import Pdb
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.workloads.evictions.holds import blocking_operator
from kubectl_upgrade.world import Clock, Cluster

# Shares of the time limit. No drain is skipped in the first 30%. After that, drains are skipped evenly if necessary,
# so that the last one starts at about 85%.
_SAMPLE_FROM, _SAMPLE_UNTIL = 0.3, 0.85
# Further nodes of a batch are only cordoned: the first batch alone could take all the time otherwise.
_MOST_DRAINS_AT_ONCE = 50


class DrainStage(NamedTuple):
    """The nodes that one stage drains, in order."""

    nodes: Sequence[str]
    at_once: int
    step: DrainNode = DrainNode()


@dataclass(frozen=True, slots=True, kw_only=True)
class Drains:
    """What is to be evaluated."""

    stages: Sequence[DrainStage]
    surge: Collection[str] = ()
    """as in the plan"""
    ignored: Collection[str] = ()
    """the workloads of --ignore-workload"""
    limit_seconds: float
    uploads: bool = False
    """the plan uploads its images, so the nodes may have no registry"""

    @property
    def count(self) -> int:
        return sum(len(stage.nodes) for stage in self.stages)


async def evaluate_drains(  # noqa: PLR0913 - the two clusters, and what to do with them
    drains: Drains,
    *,
    cluster: Cluster,
    relay: Relay,
    scheduler_names: Collection[str],
    clock: Clock,
    progress: Callable[[str], None],
) -> Forecast:
    """Evaluate the drains on the copy behind `relay`. The real `cluster` is only read."""
    began = clock.monotonic()
    matchers = await read_pdbs(cluster)
    census = await read_census(cluster)
    if isinstance(census, Unknown):
        return Forecast(drains=drains.count, incomplete=census.reason)
    images = await read_pod_images(cluster) if drains.uploads else ()
    if isinstance(images, Unknown):
        return Forecast(drains=drains.count, incomplete=images.reason)
    workloads = Workloads(
        scheduler=Scheduler(ClusterCopy(relay, clock, began + drains.limit_seconds)),
        scheduler_names=scheduler_names,
        rules=DrainRules(census=census, matchers=by_namespace(matchers), surge=drains.surge, ignored=drains.ignored),
        missing_on={use.image: use.missing_on for use in images if not use.of_kubeadm},
    )
    evaluation = _Evaluation(drains=drains, workloads=workloads, began=began, progress=progress)
    incomplete = [await evaluation.run()]
    if isinstance(matchers, Unknown):
        incomplete.append(f"without PodDisruptionBudgets: {matchers.reason}")
    return Forecast(
        drains=drains.count,
        evaluated=evaluation.evaluated,
        seconds=clock.monotonic() - began,
        incomplete="; ".join(filter(None, incomplete)),
        workloads=dict(workloads.effects),
    )


@dataclass(slots=True)
class _Node:
    """A node of the current batch."""

    name: str
    drained: bool
    """False if it is only cordoned"""
    needs: Counter[Pdb] = field(default_factory=Counter)
    """evictions that its drain needs from each PodDisruptionBudget"""
    moves: list[Move] | None = None
    """None until it is cordoned"""

    @property
    def left(self) -> list[Move]:
        return [move for move in self.moves or () if not move.gone]

    @property
    def is_empty(self) -> bool:
        return self.moves is not None and not self.left


@dataclass(slots=True, kw_only=True)
class _Evaluation:
    """Runs the drains of all stages on the copy, in batches of as many nodes as a stage drains at once.

    A node stays cordoned until nothing else can happen, which is the worst case of a real upgrade.
    """

    drains: Drains
    workloads: Workloads
    began: float
    progress: Callable[[str], None]
    evaluated: int = 0
    _taken: int = 0
    """drains that were started or skipped"""

    @property
    def _copy(self) -> ClusterCopy:
        return self.workloads.scheduler.copy

    async def run(self) -> str:
        """Evaluate the drains. Returns why not all of them were evaluated, or an empty string if they were."""
        sampled = f"a sample, to finish within {self.drains.limit_seconds:.0f} s"
        try:
            await self.workloads.remove_queued()
            for stage in self.drains.stages:
                await self._stage(stage)
            await self.workloads.record_still_pending()
        except TimeLimitError:
            return f"stopped at the time limit of {self.drains.limit_seconds:.0f} s"
        except (CopyError, AccessError) as error:
            return str(error)
        return sampled if self.evaluated < self.drains.count else ""

    async def _stage(self, stage: DrainStage) -> None:
        self.workloads.rules.step = stage.step
        queue, batch = deque(stage.nodes), list[_Node]()
        while queue or batch:
            # a stage's first batch is never skipped, so that every pool is in the sample
            while queue and len(queue) < len(stage.nodes) and self._is_late():
                queue.popleft()
                self._taken += 1
            await self._fill(batch, queue, stage.at_once)
            finished = await self._drain(batch)
            names = [node.name for node in finished]
            batch = [node for node in batch if node.name not in names]
            await self._copy.uncordon(names)
            await self.workloads.retry_pending(names)
            self.evaluated += sum(node.drained for node in finished)
            self.progress(f"evaluated {self.evaluated} of {self.drains.count} drains")

    def _is_late(self) -> bool:
        """Whether the evaluation is behind schedule, so that the next drain should be skipped."""
        share = _SAMPLE_FROM + (_SAMPLE_UNTIL - _SAMPLE_FROM) * self._taken / self.drains.count
        return self._copy.clock.monotonic() - self.began > share * self.drains.limit_seconds

    async def _fill(self, batch: list[_Node], queue: deque[str], at_once: int) -> None:
        """Add the next nodes of the stage to the batch."""
        free = _MOST_DRAINS_AT_ONCE - sum(node.drained for node in batch)
        added = [_Node(queue.popleft(), drained=i < free) for i in range(min(at_once - len(batch), len(queue)))]
        self._taken += len(added)
        batch += added
        if len(batch) > 1 and self.workloads.rules.matchers:
            drained = [node for node in added if node.drained]
            for node, pods in zip(drained, await self._copy.pods_on([node.name for node in drained]), strict=True):
                moves = self.workloads.rules.moves(pods)
                node.needs.update(pdb for move in moves for pdb in move.pdbs if not pdb.never)

    async def _drain(self, batch: Sequence[_Node]) -> list[_Node]:
        """Evict pods until no more can be evicted. Returns the nodes that are uncordoned next."""
        while batch:
            started = await self._start_drains(batch)
            left = [move for node in batch for move in node.left]
            if await self.workloads.evict(left) or started:
                continue
            if empty := [node for node in batch if node.is_empty]:
                return empty
            if await self.workloads.retry_pending(()) or await self.workloads.evict(left, force=True):
                continue
            # The first drain would time out, and its node would be uncordoned. That may let the others finish.
            stuck = next(node for node in batch if node.left)
            self.workloads.record_deadlock(stuck.left)
            return [stuck]
        return []

    async def _start_drains(self, batch: Sequence[_Node]) -> bool:
        """Cordon the nodes whose turn it is, and list their pods. Returns whether there were any such nodes.

        As in the engine's drain_turns.py, a node stays in service while an earlier drain needs the same
        PodDisruptionBudget, or a cordoned node needs the same operator.
        """
        draining, starting = [node for node in batch if node.left], []
        for node in batch:
            if node.moves is not None or any(_conflict(node, other) for other in draining):
                continue
            if not any(blocking_operator(node.needs, other.needs) for other in batch if other.moves is not None):
                draining.append(node)
                starting.append(node)
                node.moves = []
        await self._copy.cordon([node.name for node in starting])
        drained = [node for node in starting if node.drained]
        for node, pods in zip(drained, await self._copy.pods_on([node.name for node in drained]), strict=True):
            moves = await self.workloads.wait_for_work(self.workloads.rules.moves(pods))
            node.moves = self.workloads.judged(moves)
        return bool(starting)


def _conflict(node: _Node, other: _Node) -> bool:
    """Whether both drains together need more evictions than one of their PodDisruptionBudgets allows."""
    shared = node.needs.keys() & other.needs.keys()
    return any(node.needs[pdb] + other.needs[pdb] > allowed_evictions(pdb) for pdb in shared)
