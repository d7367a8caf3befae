"""Evicts pods in the copy, replaces them, and records what that means for each workload.

The copy has no kubelets, so a replacement counts as Ready as soon as it has a node, if the evicted pod was Ready.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.facts.pods.read import controller, must_move
from kubectl_upgrade.forecast.cluster_copy import deletion
from kubectl_upgrade.forecast.drain_rules import DrainRules, Move
from kubectl_upgrade.forecast.replacement import registry_needs, replacement, why_not_judged
from kubectl_upgrade.forecast.result import Effect
from kubectl_upgrade.forecast.scheduler import Placement, Scheduler
from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.cluster.workloads import JOB
from kubectl_upgrade.workloads.evictions import holds
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.world import Json


@dataclass(slots=True, kw_only=True)
class Workloads:
    """The state of all workloads while the drains are evaluated."""

    scheduler: Scheduler
    scheduler_names: Collection[str]
    rules: DrainRules
    missing_on: Mapping[str, tuple[str, ...]]
    """in an air gap: the image of an application → the nodes that lack it"""
    effects: defaultdict[Workload, Counter[Effect]] = field(default_factory=lambda: defaultdict(Counter))
    pending: list[Move] = field(default_factory=list)
    """moves whose replacement has no node"""
    _is_over: bool = False
    """all nodes are uncordoned"""

    async def remove_queued(self) -> None:
        """Remove the Pending pods of batch queues. No Job finishes in the copy, so they would fill each uncordoned node
        for good.
        """
        await self._delete(self.rules.census.queued)

    async def wait_for_work(self, moves: Sequence[Move]) -> list[Move]:
        """Record which pods the drain waits for, and assume that they finish. Returns the pods that it then evicts."""
        finished = []
        for move, hold in [(move, self.rules.unfinished_work(move)) for move in moves]:
            waits = self.rules.step.unfinished_work != "evict"
            if hold and hold.waits and waits and not is_named(move.workload.name, self.rules.ignored):
                self.effects[move.workload][Effect("waits", move.node, reason=hold.reason)] += 1
                finished.append(move)
            # the pod of a custom resource may be a virtual machine, which a PodDisruptionBudget lets migrate first
            elif move.facts.finishes and move.facts.managed and (hold or move.facts.kind == JOB or not move.pdbs):
                repeats = "its Job starts it again" if move.facts.kind == JOB else "its operator may start it again"
                self.effects[move.workload][
                    Effect("interrupted", move.node, reason=hold.reason if hold else repeats)
                ] += 1
                self.rules.interrupted[move.workload.name] += 1
        await self._delete(move.pod for move in finished)
        return [move for move in moves if move not in finished]

    def judged(self, moves: Iterable[Move]) -> list[Move]:
        """Return the moves that the copy can evaluate, and record why the others cannot be. Those pods stay in
        place.
        """
        evaluable = []
        for move in moves:
            effects = self.effects[move.workload]
            effects.update(Effect("not-judged", reason=need) for need in registry_needs(move.pod, self.missing_on))
            if reason := why_not_judged(move.pod, self.scheduler_names):
                effects[Effect("not-judged", reason=reason)] += 1
            else:
                evaluable.append(move)
        return evaluable

    async def evict(self, moves: Sequence[Move], *, force: bool = False) -> bool:
        """Evict those of the pods that may be evicted now, and replace them. Returns whether there were any.

        `force`: do not wait for other replicas, for a surge pod, or for a PodDisruptionBudget that an operator manages.
        """
        chosen, by_node = [], defaultdict[str, list[Move]](list)
        for move in moves:
            by_node[move.node].append(move)
        for move in moves:
            if force and move.surge and move in self.pending and self.rules.falls_back(move):
                self.pending.remove(move)
                move.surge, move.unschedulable = False, ""
            if move.gone or move in self.pending or not (move.surge or self.rules.may_evict(move, force=force)):
                continue
            if self.rules.waits_for_others(move, by_node[move.node]):
                continue
            chosen.append(move)
            if not move.surge:
                self._record_operators(move)
                self._count_as_gone(move)
        await self._delete(move.pod for move in chosen if move.gone)
        await self._replace(chosen, ())
        return bool(chosen)

    async def retry_pending(self, uncordoned: Sequence[str]) -> bool:
        """Ask the scheduler again about Pending replacements. Returns whether one of them has a node now."""
        waiting, self.pending = self.pending, []
        await self._replace(waiting, uncordoned)
        return any(move not in self.pending for move in waiting)

    def record_deadlock(self, moves: Iterable[Move]) -> None:
        """Record a deadlock for these pods, which cannot leave their node while no other drain can finish."""
        for move in moves:
            if move.surge:
                self.pending.remove(move)
                self.effects[move.workload][Effect("deadlock", move.node, reason=move.unschedulable)] += 1
            for pdb in self.rules.exhausted(move):
                reason = next((pending.unschedulable for pending in self.pending if pdb in pending.pdbs), "")
                self.effects[move.workload][Effect("deadlock", move.node, reason=reason, pdb=str(pdb))] += 1

    async def record_still_pending(self) -> None:
        """At the end, record the replacements that have no node although every node is uncordoned.

        A workload without a Ready replica has a permanent outage only if the end of all Jobs does not help either.
        """
        self._is_over = True
        if any(move.down for move in self.pending):
            await self._delete(self.rules.census.finishing)
            await self.retry_pending(())
        for move in self.pending:
            if move.down and not is_named(move.workload.name, self.rules.ignored):
                self.effects[move.workload][Effect("outage", move.node, reason=move.unschedulable)] += 1
            else:
                self._record_pending(move, "")

    def _record_operators(self, move: Move) -> None:
        """Record the operators that have to act before this pod can be evicted. None of them runs on the copy."""
        exhausted = self.rules.exhausted(move)
        for pdb in move.pdbs:
            # PDBs whose operator is only inferred, such as Longhorn's, would add an entry for every node.
            if pdb.owner and (pdb in exhausted or (move.ready and pdb.needs_all and not pdb.pod_kind)):
                reason = (
                    f"the drain of {move.node} waits until {pdb.owner} releases a pod from PodDisruptionBudget {pdb}; "
                    "if that takes a switchover, clients are interrupted"
                )
                self.effects[move.workload][Effect("not-judged", move.node, reason=reason)] += 1

    def _count_as_gone(self, move: Move) -> None:
        """Mark the pod as gone, and record it if its workload loses its majority or gets a newer template."""
        move.gone = True
        self.rules.count_missing(move, 1)
        serving, stateful_set = self.rules.serving(move.workload), self.rules.stateful_set(move)
        move.down = move.serves and serving <= 0
        if move.serves and holds.may_need_majority(move.facts) and serving + 1 == holds.majority(stateful_set.replicas):
            self.effects[move.workload][Effect("no-majority", move.node)] += 1
        if move.pod["metadata"]["uid"] not in self.rules.replacements and holds.is_outdated(move.facts, stateful_set):
            self.effects[move.workload][Effect("outdated", move.node)] += 1

    async def _delete(self, pods: Iterable[Json]) -> None:
        await self.scheduler.copy.change([request for pod in pods for request in deletion(pod)])

    async def _replace(self, moves: Sequence[Move], uncordoned: Sequence[str]) -> None:
        """Create the replacements, and then those of the pods that they preempt."""
        while moves:
            for move in moves:
                if controller(move.pod) is None:
                    self.effects[move.workload][Effect("deleted", move.node)] += 1
                    self.rules.count_missing(move, -1)
            moves = [move for move in moves if controller(move.pod) is not None]
            placements = await self.scheduler.place([replacement(move.pod) for move in moves])
            for move, placement in zip(moves, placements, strict=True):
                self._take(move, placement, uncordoned)
            await self._delete(move.pod for move in moves if move.surge and move.gone)
            moves = self._preempted()
        for move in self.pending:
            move.down = move.gone and move.serves and self.rules.serving(move.workload) <= 0

    def _take(self, move: Move, placement: Placement, uncordoned: Sequence[str]) -> None:
        """Record the scheduler's decision about a replacement. If it is unschedulable, the move joins `pending`.

        `uncordoned`: the nodes that were uncordoned just before this attempt.
        """
        if placement.unschedulable:
            move.unschedulable = move.unschedulable or placement.unschedulable
            self.pending.append(move)
            return
        if placement.error:
            self.effects[move.workload][Effect("not-judged", reason=placement.error)] += 1
        elif move.unschedulable and self._is_over:
            self._record_pending(move, "")
        elif move.unschedulable and uncordoned:
            self._record_pending(move, placement.node if placement.node in uncordoned else uncordoned[0])
        elif move.down:
            self.effects[move.workload][Effect("restart", move.node)] += 1
        if placement.node:
            self.rules.replacements[placement.pod["metadata"]["uid"]] = move.ready
            if move.facts.kind == JOB:
                self.rules.census.finishing.append(placement.pod)
        if move.gone:
            self.rules.count_missing(move, -1)
        move.gone = True

    def _record_pending(self, move: Move, until: str) -> None:
        """Record that the replacement was Pending until the node `until` was uncordoned; empty if no uncordon
        helped.
        """
        effect = Effect("down" if move.down else "pending", move.node, until, move.unschedulable)
        self.effects[move.workload][effect] += 1

    def _preempted(self) -> list[Move]:
        """Record the pods that the scheduler has preempted since the last call, and return them as moves to replace."""
        victims, self.scheduler.preempted = self.scheduler.preempted, []
        moves = [self.rules.move(pod) for pod in victims if must_move(pod)]
        for move in moves:
            self.effects[move.workload][Effect("preempted", move.node)] += 1
        moves = self.judged(moves)
        for move in moves:
            move.surge = False
            self._count_as_gone(move)
        return moves
