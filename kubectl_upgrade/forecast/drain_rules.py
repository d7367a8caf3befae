"""Decides which pods a drain on the copy may evict, from the replicas that are missing. It sends no requests.

A *surge* pod is a replacement that starts before the only pod of its Deployment stops. An *operator* is an
application's own controller, which may manage a PodDisruptionBudget.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from kubectl_upgrade.facts.pods.read import PdbMatcher, controller, moving_pod, must_move
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.forecast.census import Census
from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb
from kubectl_upgrade.model.cluster.workloads import STATEFUL_SET, StatefulSet
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.workloads.evictions import holds
from kubectl_upgrade.workloads.health import DEPLOYMENT, Workload
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.world import Json


@dataclass(slots=True, eq=False)
class Move:
    """A pod that has to leave its node, from the cordon until its replacement has a node."""

    pod: Json
    facts: MovingPod
    workload: Workload
    serves: bool
    """it is a Ready replica of its workload; a Job's pod does not count as a replica"""
    ready: bool
    pdbs: tuple[Pdb, ...]
    surge: bool
    """its replacement starts first, and it is not evicted"""
    gone: bool = False
    """the old pod counts as deleted"""
    unschedulable: str = ""
    """the scheduler's first message, if the replacement was Pending"""
    down: bool = False
    """its workload had no Ready replica while the replacement was missing"""

    @property
    def node(self) -> str:
        return str(self.pod["spec"]["nodeName"])


def allowed_evictions(pdb: Pdb) -> int:
    """How many of its pods the PodDisruptionBudget allows to be missing at once: at least one.

    The check disruption-budgets reports one that allows none today. The forecast assumes that it allows one by the time
    of the drain.
    """
    return max(pdb.allowed, 1)


@dataclass(slots=True, kw_only=True)
class DrainRules:
    """The rules of a real drain, and the counts that they depend on."""

    census: Census
    matchers: Mapping[str, Sequence[PdbMatcher]]
    """by namespace"""
    surge: Collection[str]
    """`namespace/name` of Deployments whose replacement starts before the old pod is deleted"""
    ignored: Collection[str] = ()
    step: DrainNode = field(default_factory=DrainNode)
    """the drain of the current stage"""
    _missing: Counter[Workload | Pdb] = field(default_factory=Counter)
    """Ready pods that are gone and not replaced yet"""
    replacements: dict[str, bool] = field(default_factory=dict)
    """uid of a pod that the forecast has created → whether it counts as Ready"""
    interrupted: Counter[str] = field(default_factory=Counter)
    """how many pods of each Job were evicted"""

    def moves(self, pods: Iterable[Json]) -> list[Move]:
        """What a drain has to do for the pods of a node."""
        return [self.move(pod) for pod in pods if must_move(pod) and not pod["metadata"].get("deletionTimestamp")]

    def move(self, pod: Json) -> Move:
        """Describe what evicting this pod involves."""
        metadata, instance, owner = pod["metadata"], replica(pod), controller(pod)
        namespace = metadata["namespace"]
        named = owner or {"kind": "Pod", "name": metadata["name"]}
        workload = instance.workload if instance else Workload(named["kind"], f"{namespace}/{named['name']}")
        ready = is_ready(pod) or self.replacements.get(metadata["uid"], False)
        # as in steps/draining/surge.py, other pods of a listed Deployment are evicted
        is_only_replica = ready and workload.kind == DEPLOYMENT and self._healthy(workload) == 1
        facts = moving_pod(pod, matchers := self.matchers.get(namespace, ()))
        return Move(
            pod=pod,
            facts=facts,
            workload=workload,
            serves=ready and instance is not None,
            ready=ready,
            pdbs=tuple(matcher.budget.over(facts) for matcher in matchers if matcher.budget.name in facts.budgets),
            surge=is_only_replica and workload.name in self.surge,
        )

    def exhausted(self, move: Move) -> list[Pdb]:
        """The PodDisruptionBudgets that refuse the pod's eviction now."""
        if not move.ready or move.surge:
            return []
        return [pdb for pdb in move.pdbs if self._missing[pdb] >= allowed_evictions(pdb)]

    def falls_back(self, move: Move) -> bool:
        """Whether the drain can evict a pod whose surge pod has no node."""
        return self.step.failed_surge == "evict" and not any(pdb.never for pdb in move.pdbs)

    def unfinished_work(self, move: Move) -> holds.Hold | None:
        """Why an eviction would lose the pod's work, or None. Each earlier eviction has used up a retry of its Job."""
        jobs, name = self.census.controllers.jobs, move.workload.name
        if not isinstance(jobs, Unknown) and name in jobs:
            jobs = {name: replace(jobs[name], retries=jobs[name].retries - self.interrupted[name])}
        return holds.unfinished_work(move.facts, replace(self.census.controllers, jobs=jobs))

    def stateful_set(self, move: Move) -> StatefulSet:
        """The pod's StatefulSet. For another kind, or if it is unreadable, one with as many replicas as were Ready."""
        sets = self.census.controllers.stateful_sets
        known = None if isinstance(sets, Unknown) or move.facts.kind != STATEFUL_SET else sets.get(move.workload.name)
        return known or StatefulSet(replicas=self._healthy(move.workload))

    def _healthy(self, workload: Workload) -> int:
        """How many replicas were Ready before the first drain; 1 if the census has none."""
        return self.census.ready.get(workload, 1)

    def serving(self, workload: Workload) -> int:
        """How many replicas are Ready at this point of the forecast."""
        return self._healthy(workload) - self._missing[workload]

    def may_evict(self, move: Move, *, force: bool) -> bool:
        """Whether the pod's PodDisruptionBudgets allow its eviction, and its workload can spare it.

        With `force`, only the PodDisruptionBudgets that no operator manages can refuse.
        """
        exhausted = self.exhausted(move)
        if not force:
            needed = holds.minimum_ready(
                desired=self.stateful_set(move).replicas,
                healthy=self._healthy(move.workload),
                keep_majority=self.step.keep_majority and holds.may_need_majority(move.facts),
            )
            is_needed = (
                move.serves and not is_named(move.workload.name, self.ignored) and self.serving(move.workload) <= needed
            )
            return not exhausted and not is_needed
        return all(pdb.owner for pdb in exhausted)

    def waits_for_others(self, move: Move, on_node: Sequence[Move]) -> bool:
        """Whether the pod is evicted last, and it is not its turn yet (steps/draining/evicted_last.py)."""
        if not self._is_last(move):
            return False
        others = [other for other in on_node if not other.gone and (self.exhausted(other) or not self._is_last(other))]
        refusing = [pdb for other in others for pdb in other.pdbs if pdb.needs_all or pdb in self.exhausted(other)]
        operators = {pdb for pdb in refusing if holds.may_wait_for_other_pods(pdb, refusing)}
        return any(other is not move and operators.isdisjoint(other.pdbs) for other in others)

    def _is_last(self, move: Move) -> bool:
        """Whether the pod is evicted last, because it is the only Ready replica and no other node can run it."""
        if not move.serves or move.surge or is_named(move.workload.name, self.ignored):
            return False
        return self.serving(move.workload) <= 1 and self.census.destinations.cannot_move(move.facts)

    def count_missing(self, move: Move, change: int) -> None:
        """Update the counts of missing pods. `change` is 1 when the pod is gone, and -1 when it is replaced."""
        self._missing[move.workload] += change * move.serves
        for pdb in move.pdbs:
            self._missing[pdb] += change * move.ready
