"""Lists the differences between two plans. It compares their data, so it needs no knowledge of any step or field.

A plan has one *hop* for each version that it upgrades to. A hop has stages, and a stage runs steps on its *targets*,
which are usually nodes. As data, a step is `{do: KIND, as: NAME, with: ARGUMENTS}`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from kubectl_upgrade.documents.codec import encode, fields_of
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.stages.targets import targets_of_hop
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Json

# an entry of a list is identified by the first of these keys that it has
_NAMES = ("name", "stage", "as", "do", "check")
_HOPS_VERSION = "the hop's version"
# a longer list is described by the items that were added and removed
_SHORT_LIST = 10


class Change(NamedTuple):
    """One difference. `was` is None for something that was added, and `now` for something that was removed."""

    path: str
    """`steps[drain-node].timeoutSeconds`; empty for a whole stage"""
    was: Any
    now: Any
    stage: str = ""
    """`v1.37/workers`; empty for a difference outside of stages"""

    @property
    def values(self) -> str:
        """The old and the new value as text, such as `900 -> 5`."""
        if self.was is None or self.now is None:
            how, value = ("added", self.now) if self.was is None else ("removed", self.was)
            return f"{how}: {in_words(value) or 'empty'}"
        if isinstance(self.was, list) and isinstance(self.now, list) and len(self.was + self.now) > 2 * _SHORT_LIST:
            return _list_change([*map(in_words, self.was)], [*map(in_words, self.now)])
        return f"{in_words(self.was)} -> {in_words(self.now)}"


def changes(was: Plan, now: Plan) -> Iterator[str]:
    """One line for each difference; none only if the plans are equivalent."""
    yield from (f"{change.path}: {change.values}" for change in field_changes(was, now))
    before, after = _stages(was), _stages(now)
    yield from _moved(_stages_by_target(before), _stages_by_target(after))
    for change in stage_changes(was, now):
        targets = some_of((after.get(change.stage) or before[change.stage]).targets)
        yield ": ".join(filter(None, (f"{change.stage} ({targets})", change.path, change.values)))


def field_changes(was: Plan, now: Plan) -> Iterator[Change]:
    """Differences outside of stages: in pinned facts, findings, waivers, and the hops with their order of stages."""
    yield from _between(encode(replace(was, hops=())), encode(replace(now, hops=())), "")
    yield from _between(_hops(was), _hops(now), "")
    yield from _reordered([*_stages(was)], [*_stages(now)], "stages")


def stage_changes(was: Plan, now: Plan) -> Iterator[Change]:
    """Stages that were added or removed, and differences within the others."""
    before, after = _stages(was), _stages(now)
    for name in {**before, **after}:
        if name in before and name in after:
            differences = _between(before[name].complete, after[name].complete, "")
            yield from (change._replace(stage=name) for change in differences)
        elif name in before:
            yield Change("", before[name].written, None, name)
        else:
            yield Change("", None, after[name].written, name)


def changes_in_stage(was: Stage, now: Stage, version: str) -> Iterator[Change]:
    """Differences between two forms of a stage in the hop to this version, whatever their names."""
    return _between(_complete(was, version), _complete(now, version), "")


def in_words(value: Any) -> str:
    """Format plain data as one line of text, without truncating it."""
    if isinstance(value, dict) and "do" in value:
        given = {key: part for key, part in value.items() if key not in {"do", "with"} and part != value["do"]}
        arguments = in_words(value.get("with", {}) | given)
        return f"{value['do']} ({arguments})" if arguments else str(value["do"])
    if isinstance(value, dict):
        return ", ".join(f"{key}: {_nested(part)}" for key, part in value.items() if part not in ({}, [], None))
    if isinstance(value, list):
        return ", ".join(map(_nested, value)) or "none"
    return str(value).lower() if isinstance(value, bool) else str(value)


def _nested(value: Any) -> str:
    if isinstance(value, dict) and "do" not in value:
        return f"{{{in_words(value)}}}"
    return f"[{in_words(value)}]" if isinstance(value, list) else in_words(value)


def _list_change(was: list[str], now: list[str]) -> str:
    before, after = set(was), set(now)
    parts = {"removed": [item for item in was if item not in after], "added": [it for it in now if it not in before]}
    summaries = [f"{how} {', '.join(items)}" for how, items in parts.items() if items]
    return "; ".join(summaries) or f"new order: {', '.join(now)}"


def _hops(plan: Plan) -> Json:
    """The versions of each hop, by its minor, so that another patch version is a single difference."""
    named = zip(_hop_names(plan), plan.hops, strict=True)
    return {f"hop {name}": {"from": str(hop.from_), "to": str(hop.to)} for name, hop in named}


def _hop_names(plan: Plan) -> list[str]:
    """The minor of each hop, with a number if a plan goes to two patch versions of one minor."""
    names: list[str] = []
    for line in (hop.to.line for hop in plan.hops):
        names.append(line if line not in names else f"{line} again {len(names)}")
    return names


class _StageData(NamedTuple):
    written: Json
    """as in the file, without its name"""
    complete: Json
    """with all defaults, too"""
    targets: list[str]


def _stages(plan: Plan) -> dict[str, _StageData]:
    stages = {}
    for name, hop in zip(_hop_names(plan), plan.hops, strict=True):
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
            written = {key: value for key, value in encode(stage).items() if key != "stage"}
            names = [target.name for target in targets]
            stages[f"{name}/{stage.stage}"] = _StageData(written, _complete(stage, str(hop.to)), names)
    return stages


def _complete(stage: Stage, version: str) -> Json:
    """Return a stage as data, with all defaults, and with a placeholder for the hop's version in its steps.

    Another patch version is thus reported once for the hop, and not for each step.
    """
    steps = []
    for planned in stage.steps:
        arguments = _all_fields(planned.step).items()
        own = {key: _HOPS_VERSION if value == version else value for key, value in arguments}
        steps.append({"as": planned.name, "do": planned.step.NAME, **own})
    return _all_fields(stage) | {"steps": steps}


def _all_fields(value: object) -> Json:
    kind: Any = type(value)  # a class is hashable, whatever its instances are
    return {field.key: encode(getattr(value, field.name)) for field in fields_of(kind)}


def _stages_by_target(stages: Mapping[str, _StageData]) -> dict[str, list[str]]:
    """Name of a target → its stages."""
    by_target: dict[str, list[str]] = {}
    for name, stage in stages.items():
        for target in stage.targets:
            by_target.setdefault(target, []).append(name)
    return by_target


def _moved(before: Mapping[str, list[str]], after: Mapping[str, list[str]]) -> Iterator[str]:
    """Targets that have moved to other stages. Those with the same move share a line."""
    moved: dict[tuple[str, ...], list[str]] = {}
    for name in {**before, **after}:
        gone = [stage for stage in before.get(name, []) if stage not in after.get(name, [])]
        new = [stage for stage in after.get(name, []) if stage not in before.get(name, [])]
        moves = [f"no longer in {some_of(gone)}"] if gone else []
        if new:
            moves.append(f"now in {some_of(new)}")
        if moves:
            moved.setdefault(tuple(moves), []).append(name)
    for words, names in moved.items():
        yield f"{some_of(names, 10)}: {', '.join(words)}"


def _between(was: Any, now: Any, path: str) -> Iterator[Change]:
    """Compare two values recursively. Lists are compared by the names of their entries, if these have any."""
    if was == now:
        return
    if isinstance(was, dict) and isinstance(now, dict):
        for key in {**was, **now}:
            yield from _between(was.get(key), now.get(key), f"{path}.{key}".lstrip("."))
    elif isinstance(was, list) and isinstance(now, list) and (named := _named(was, now)):
        before, after = named
        for key in {**before, **after}:
            yield from _between(before.get(key), after.get(key), f"{path}[{key}]")
        yield from _reordered([*before], [*after], path)
    else:
        yield Change(path, was, now)


def _reordered(before: list[str], after: list[str], path: str) -> Iterator[Change]:
    """Compare the order of the names that both lists have, and report the part that differs."""
    common = set(before) & set(after)
    was, now = ([name for name in names if name in common] for names in (before, after))
    moved = [index for index, (old, new) in enumerate(zip(was, now, strict=True)) if old != new]
    if moved:
        yield Change(f"order of {path}", was[moved[0] : moved[-1] + 1], now[moved[0] : moved[-1] + 1])


def _named(was: list[Any], now: list[Any]) -> tuple[dict[str, Any], dict[str, Any]] | None:
    """Both lists as name → entry; None if an entry has no name, or two have the same."""
    mappings = []
    for entries in (was, now):
        if not all(isinstance(entry, dict) for entry in entries):
            return None
        names = [_name(entry) for entry in entries]
        if "" in names:
            return None
        by_name = dict(zip(names, entries, strict=True))
        if len(by_name) != len(entries):
            return None
        mappings.append(by_name)
    return mappings[0], mappings[1]


def _name(entry: Json) -> str:
    """The name of an entry. A finding's name includes its node, because a check may have findings on several."""
    name = next((str(entry[key]) for key in _NAMES if key in entry), "")
    return f"{name} on {entry['node']}" if "check" in entry and entry.get("node") else name
