"""One life of a simulated cluster: what its operators decide, one thing after the other, and what goes wrong meanwhile.

A life is told in one line, each fault in brackets after the decision that it strikes:

    3+1 v1.36.3; upgrade v1.37.3 [node-reboot,node=cp2,nth=40]; rollback
"""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping
from copy import deepcopy
from dataclasses import dataclass, field, replace
from typing import Any

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import parse_fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from tests.resilience.decisions import DECISIONS, DefectError, Situation
from tests.resilience.rules import broken_rule
from tests.resilience.world import difference, state_of
from tests.support.operator import Operator, unfinished_run

# seconds after a decision, in which every node gets back to work
_REST = 600


@dataclass(frozen=True, slots=True)
class Decision:
    """What an operator does next, as he would say it: `upgrade v1.36.3 two-step`."""

    words: tuple[str, ...]
    faults: tuple[str, ...] = ()
    """as `rehearse --fault` takes them"""

    @classmethod
    def parse(cls, text: str) -> Decision:
        return cls(tuple(text.partition("[")[0].split()), tuple(re.findall(r"\[(.*?)]", text)))

    def __str__(self) -> str:
        return " ".join((*self.words, *(f"[{fault}]" for fault in self.faults)))


@dataclass(frozen=True, slots=True)
class Life:
    """A cluster as it was made, and all decisions about it."""

    control_planes: int
    workers: int
    version: str
    decisions: tuple[Decision, ...] = ()

    @classmethod
    def parse(cls, text: str) -> Life:
        made, *told = (part.strip() for part in text.split(";"))
        nodes, version = made.split()
        control_planes, workers = nodes.split("+")
        decisions = (
            Decision(tuple(re.sub(r"\[.*", "", one).split()), tuple(re.findall(r"\[(.*?)]", one))) for one in told
        )
        return cls(int(control_planes), int(workers), version, tuple(decisions))

    def __str__(self) -> str:
        return "; ".join((f"{self.control_planes}+{self.workers} {self.version}", *map(str, self.decisions)))

    def undisturbed(self) -> Life:
        """The same decisions without any fault."""
        return replace(self, decisions=tuple(replace(one, faults=()) for one in self.decisions))


@dataclass(frozen=True, slots=True)
class Moment:
    """What is true some minutes after a decision."""

    outcome: str
    """`done`, `stopped`, or `refused` with the reason"""
    points: int
    """how many points the decision has passed at which a fault can strike"""
    state: dict[str, Any]
    """of the cluster; empty while a run is unfinished, as faults change how far its clean-up is"""


type Choose = Callable[[Situation], Awaitable[Decision | None]]


@dataclass(slots=True)
class Lived:
    """How a life went."""

    life: Life
    """with the decisions that were made"""
    moments: list[Moment] = field(default_factory=list)
    defect: str = ""
    """the rule that the cluster has broken at its end"""


def live(life: Life, choose: Choose | None = None) -> Lived:
    """Live until a rule is broken. `choose` makes further decisions after those of the life, until it returns None."""
    return loop.run(_live(life, choose))


async def _live(life: Life, choose: Choose | None) -> Lived:
    model = sample(life.control_planes, life.workers, version=life.version, pods_per_worker=1)
    now = Situation(model, Operator(model, Folder(0)), version=Version.parse(life.version))
    now.states[Version.parse(life.version)] = await state_of(model)
    lived, left = Lived(replace(life, decisions=())), iter(life.decisions)
    while decision := next(left, None) or (await choose(now) if choose is not None else None):
        lived.life = replace(lived.life, decisions=(*lived.life.decisions, decision))
        try:
            lived.moments.append(await _decide(now, decision))
        except DefectError as defect:
            lived.defect = f"{decision.words[0]}: {defect}"
            break
    return lived


async def _decide(now: Situation, decision: Decision) -> Moment:
    """Let it happen, with its faults, and wait until everything is at rest."""
    model, (verb, *words) = now.model, decision.words
    model.faults.add(*map(parse_fault, decision.faults))
    points = model.faults.points
    outcome = await DECISIONS[verb](now, *words)
    points = model.faults.points - points
    model.faults.clear()
    await asyncio.sleep(_REST)
    state = {} if await unfinished_run(model) else await state_of(model)
    if now.version is None:
        _restart_kubelets(state)
    broken = await broken_rule(now, state)
    if broken:
        raise DefectError(broken)
    return Moment(outcome, points, state if now.version else _without_kubeadm(state))


def _without_kubeadm(state: dict[str, Any]) -> dict[str, Any]:
    """Nodes install kubeadm while they wait for their turn, so a fault changes which of them have it at a stop."""
    state = deepcopy(state)
    for node in state.get("nodes", {}).values():
        del node["packages"]["kubeadm"], node["repository"]
    return state


def _restart_kubelets(state: Mapping[str, Any]) -> None:
    """Let the state of a half-done upgrade show the installed kubelets, as a fault may have restarted one of them."""
    for name, node in state.get("nodes", {}).items():
        node["kubelet"][0] = state["objects"][name]["kubelet"] = node["packages"]["kubelet"]


def defect_of(life: Life) -> str:
    """What is wrong with this life, or an empty string. It is lived without its faults, and then with them: both have
    to lead to the same.
    """
    quiet = live(life.undisturbed())
    return quiet.defect or compare(quiet, life)


def compare(quiet: Lived, life: Life) -> str:
    """Live a life with its faults. Returns what is wrong, or how it differs from the same life without any."""
    if not any(decision.faults for decision in life.decisions):
        return ""
    lived = live(life)
    for decision, wanted, found in zip(life.decisions, quiet.moments, lived.moments, strict=False):
        changed = difference(found.state, wanted.state)
        if found.outcome != wanted.outcome:
            changed = f"it is {found.outcome}, not {wanted.outcome}"
        if changed:
            return f"faults change what {decision.words[0]} leads to: {changed}"
    return lived.defect
