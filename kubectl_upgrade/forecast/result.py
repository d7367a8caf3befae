"""What a forecast has found, as text and as JSON."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, get_args

from kubectl_upgrade.text.formatting import duration, several, visible
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.world import Json

# the most serious first
Kind = Literal[
    "deadlock",
    "outage",
    "down",
    "no-majority",
    "deleted",
    "waits",
    "interrupted",
    "outdated",
    "restart",
    "pending",
    "preempted",
    "not-judged",
]
_KINDS: tuple[Kind, ...] = get_args(Kind)
_LINES_PER_WORKLOAD = 4


class Effect(NamedTuple):
    """What the drain of one node does to a workload. docs/guides/stages.md explains each kind."""

    kind: Kind
    node: str = ""
    until: str = ""
    """for `down` and `pending`: the node whose uncordon ends it; empty if none does"""
    reason: str = ""
    """the scheduler's message, or what else causes the effect"""
    pdb: str = ""
    """for a deadlock: the PodDisruptionBudget; empty if the drain waits for a surge pod or a webhook"""
    webhook: str = ""
    """for a deadlock: the required webhook that the workload serves"""

    def text(self, pods: int) -> str:
        """One line, for so many pods that have this effect."""
        until = f"until {self.until} is uncordoned" if self.until else "and no uncordon ends that"
        waits = f"PodDisruptionBudget {self.pdb} allows no further eviction" if self.pdb else "the old pod is kept"
        waits = f"the required webhook {self.webhook} is down" if self.webhook else waits
        said = {
            "deadlock": f"the drain of {self.node} cannot finish, because {waits} while a replacement is Pending",
            "outage": f"no Ready replica from the drain of {self.node}, and no node can take its pods afterwards",
            "no-majority": f"the drain of {self.node} leaves it without a majority of Ready replicas",
            "waits": f"the drain of {self.node} waits for {several(pods, 'pod')}, up to its timeout",
            "interrupted": f"the drain of {self.node} evicts {several(pods, 'unfinished pod')}",
            "outdated": f"the drain of {self.node} recreates {several(pods, 'pod')} from a newer template",
            "down": f"no Ready replica from the drain of {self.node} {until}",
            "deleted": f"no controller recreates it after the drain of {self.node}",
            "restart": f"no Ready replica from the drain of {self.node} until its replacement has started",
            "pending": f"{several(pods, 'pod')} Pending from the drain of {self.node} {until}",
            "preempted": f"{several(pods, 'pod')} preempted on {self.node} by pods of a higher priority",
            "not-judged": "",
        }[self.kind]
        return visible(f"{self.kind:<11}  {': '.join(filter(None, (said, self.reason)))}")


@dataclass(frozen=True, slots=True, kw_only=True)
class Forecast:
    """The result of evaluating the drains of one hop."""

    drains: int
    """how many drains the hop has"""
    evaluated: int = 0
    seconds: float = 0
    incomplete: str = ""
    """why not all drains were evaluated, or why PodDisruptionBudgets were left out"""
    workloads: Mapping[Workload, Mapping[Effect, int]] = field(default_factory=dict)
    """every workload that the evaluated drains move, with its effects and their numbers of pods"""

    @property
    def skipped(self) -> bool:
        """Whether nothing could be evaluated. `incomplete` says why."""
        return bool(self.incomplete) and not self.evaluated and not self.workloads

    def having(self, *kinds: Kind) -> list[Workload]:
        """The workloads with an effect of one of these kinds."""
        return [workload for workload in self._affected() if any(e.kind in kinds for e in self.workloads[workload])]

    def summary(self) -> str:
        """One line: how much was evaluated, and how many workloads have each kind of effect."""
        if not self.evaluated and not self.workloads:
            return visible(f"no drain forecast: {self.incomplete}")
        counts = [f"{len(workloads)} {kind}" for kind in _KINDS if (workloads := self.having(kind))]
        counts.append(f"{len(self.workloads) - len(self._affected())} unaffected")
        incomplete = f" ({self.incomplete})" if self.incomplete else ""
        return visible(
            f"drain forecast: {self.evaluated} of {several(self.drains, 'drain')} evaluated in "
            f"{duration(self.seconds)}{incomplete}; {several(len(self.workloads), 'workload')}: {', '.join(counts)}"
        )

    def lines(self, only: Collection[Kind] = _KINDS, most: int | None = None) -> Iterator[str]:
        """Each affected workload with its effects, the most serious first. `most` limits the number of workloads."""
        workloads = self.having(*only)
        for workload in workloads[:most]:
            effects = [(effect, pods) for effect, pods in self._effects(workload) if effect.kind in only]
            yield visible(f"  {workload}")
            yield from (f"    {effect.text(pods)}" for effect, pods in effects[:_LINES_PER_WORKLOAD])
            if len(effects) > _LINES_PER_WORKLOAD:
                yield f"    and {len(effects) - _LINES_PER_WORKLOAD} more, which `prepare -o json` lists"
        if most is not None and len(workloads) > most:
            yield f"  and {several(len(workloads) - most, 'more workload')}, which `prepare` lists"

    def as_json(self) -> Json:
        """Everything, also the workloads without effects."""
        return {
            "drains": self.drains,
            "rehearsed": self.evaluated,
            "seconds": round(self.seconds, 1),
            "incomplete": self.incomplete,
            "workloads": [
                {
                    "kind": workload.kind,
                    "name": workload.name,
                    "effects": [{**effect._asdict(), "pods": pods} for effect, pods in self._effects(workload)],
                }
                for workload in sorted(self.workloads, key=lambda workload: workload.name)
            ],
        }

    def _effects(self, workload: Workload) -> list[tuple[Effect, int]]:
        return sorted(self.workloads[workload].items(), key=lambda item: _KINDS.index(item[0].kind))

    def _affected(self) -> list[Workload]:
        affected = (workload for workload, effects in self.workloads.items() if effects)
        return sorted(affected, key=lambda workload: (_KINDS.index(self._effects(workload)[0][0].kind), workload.name))
