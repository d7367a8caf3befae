"""The part of a plan's review that lists what changes on each node: commands, files and API objects."""

import textwrap
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from kubectl_upgrade.engine.effects import effects_of_engine
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.effects import StepEffects, effects_of, on_node
from kubectl_upgrade.steps.effects import Effect
from kubectl_upgrade.steps.targets import Target, WholeCluster
from kubectl_upgrade.text.formatting import some_of

LEGEND = "`*` is any text, `{a,b}` is any of these, and `[word]` is optional."
_ENGINE = "every run"


class StepChanges(NamedTuple):
    """What one step changes."""

    hop: str
    step: str
    effects: tuple[Effect, ...]


class NodeChanges(NamedTuple):
    """What the plan changes on targets for which the list is the same."""

    targets: list[str]
    steps: tuple[StepChanges, ...]
    """in order, without those that change nothing"""
    engine: tuple[Effect, ...]
    """what every run changes on a node, whatever its steps; empty for the cluster as a whole"""

    @property
    def title(self) -> str:
        where = "in the cluster as a whole" if self.targets == ["cluster"] and not self.engine else ""
        return f"What changes {where or f'on {some_of(self.targets, 5)}'}"


def node_changes(plan: Plan, node: str = "") -> list[NodeChanges]:
    """One list for each kind of target, with NODE in place of its name. With `node`, only the list of that node."""
    stages: dict[Target, list[tuple[str, tuple[StepEffects, ...]]]] = {}
    for stage, target, steps in effects_of(plan):
        if not node or (target.name == node and not isinstance(target, WholeCluster)):
            stages.setdefault(target, []).append((stage.partition("/")[0], steps))

    def named(effects: Iterable[Effect]) -> tuple[Effect, ...]:
        return tuple(on_node(effect, node) if node else effect for effect in effects)

    engine = named(effects_of_engine(plan))
    kinds: dict[tuple[tuple[StepChanges, ...], bool], list[str]] = {}
    for target, done in stages.items():
        changes = (StepChanges(hop, step.NAME, named(its)) for hop, steps in done for step, its in steps if its)
        kinds.setdefault((tuple(changes), isinstance(target, WholeCluster)), []).append(target.name)
    changes_by_kind = (NodeChanges(names, steps, () if whole else engine) for (steps, whole), names in kinds.items())
    return [kind for kind in changes_by_kind if kind.steps or kind.engine]


def change_lines(changes: NodeChanges, columns: int = 0) -> Iterator[str]:
    """The usual changes by step, then those of special cases. With 0 columns, no line is wrapped."""
    several_hops = len({change.hop for change in changes.steps}) > 1
    parts = [
        (f"{change.step} ({change.hop})" if several_hops else change.step, change.effects) for change in changes.steps
    ]
    # condition → the names of the steps, and the effects that they have only under it (both are ordered sets)
    cases: dict[str, tuple[dict[str, None], dict[Effect, None]]] = {}
    for name, effects in [*parts, (_ENGINE, changes.engine)]:
        if usual := [effect for effect in effects if not effect.when]:
            yield name
            yield from _entries(usual, columns)
        for effect in effects:
            if effect.when:
                names, of_case = cases.setdefault(effect.when, ({}, {}))
                names[name.partition(" (")[0]] = of_case[effect] = None
    if cases:
        yield ""
    for when, (names, of_case) in cases.items():
        yield from _wrapped("", f"Only {when} ({', '.join(names)})", columns, "    ")
        yield from _entries(of_case, columns)


def _entries(effects: Iterable[Effect], columns: int) -> Iterator[str]:
    for effect in effects:
        prefix = f"  {'also' if effect.kind == 'other' else effect.kind:<5}"
        indent = " " * (len(prefix) + 2)
        *first, last = _wrapped(prefix, effect.what, columns, indent)
        yield from first
        if not effect.note:
            yield last
        elif columns and len(f"{last}  # {effect.note}") > columns:
            yield from (last, *_wrapped(f"{indent}# ", effect.note, columns, f"{indent}# "))
        else:
            yield f"{last}  # {effect.note}"


def _wrapped(prefix: str, text: str, columns: int, indent: str) -> list[str]:
    if not columns:
        return [prefix + text]
    return textwrap.wrap(
        text, columns, initial_indent=prefix, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )
