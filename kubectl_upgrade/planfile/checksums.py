"""Checksums of a plan's parts, stored in a comment at the end of the file. They show which parts were edited.

They reveal edits that no comparison with a default plan can find, such as a deleted finding, node or hook. They are not
a signature: whoever edits a plan can also edit them.
"""

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any, Literal, NamedTuple

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.choices import Option, choice_words, read_choices
from kubectl_upgrade.planfile.plan import Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.targets import stages_of
from kubectl_upgrade.planfile.trailer import Trailer, checksum, read_trailer, trailer_lines

type How = Literal["added", "removed", "changed", "reordered"]

_CONSTANT = {"apiVersion", "kind"}
# the number of targets of each step, whose name is spelled with underscores
_COUNT = "targets"
# the number of workers in each pool, if there are several. The checksums of the workers are in the same order
_POOL_SIZES = "poolSizes"
# the name of an edit to the comments themselves
CHECKSUMS = "checksums"
# more workers get no checksums of their own, which would make the file a third larger
_MOST_WORKERS = 1000


class EditedEntry(NamedTuple):
    """A node, field or finding within an edited part."""

    name: str
    how: How
    now: Any
    """its current value; None if it was removed"""


class Edit(NamedTuple):
    """A top-level field or a stage that differs from its checksum."""

    part: str
    how: How
    entries: tuple[EditedEntry, ...] | None = None
    """None if the file has no checksums for the entries of this part"""

    def __str__(self) -> str:
        entries = some_of([f"{entry.name} {entry.how}" for entry in self.entries or ()])
        return f"{self.part} {self.how}" + (f" ({entries})" if entries else "")


def checksum_comments(plan: Plan) -> Iterator[str]:
    """The last lines of a plan file."""
    fields = encode(plan)
    details = {
        f"{part}/{name}": checksum(value) for part in fields for name, value in _entries(part, fields).items()
    } | {f"{_COUNT}/{name.replace('-', '_')}": str(count) for name, count in target_counts(plan).items()}
    if len(plan.pools) > 1:
        details |= {f"{_POOL_SIZES}/{pool.name.replace('-', '_')}": str(len(pool.nodes)) for pool in plan.pools}
    return trailer_lines(Trailer(_parts(fields), details, [*dict.fromkeys(choice_words(fields))]))


def edited_parts(plan: Plan, file: bytes) -> list[Edit] | None:
    """The parts that differ from the checksums in the plan's file. None if it has none."""
    was, details, _, damaged = read_trailer(file)
    if was is None:
        return None
    fields = encode(plan)
    now = _parts(fields)
    edits = [Edit(part, how, _edited_entries(part, fields, details)) for part, how in _differences(was, now)]
    if [part for part in was if part in now] != [part for part in now if part in was]:
        edits.append(Edit("stages", "reordered"))
    # earlier releases did not count their checksums, but a stage that is deleted with its own leaves fewer targets
    if damaged or (not edits and _has_fewer_targets(plan, file)):
        edits.append(Edit(CHECKSUMS, "changed"))
    return edits


def _has_fewer_targets(plan: Plan, file: bytes) -> bool:
    now = target_counts(plan)
    return any(now.get(name, 0) < count for name, count in generated_target_counts(file).items())


def generated_pools(plan: Plan, file: bytes) -> dict[str, str] | None:
    """Worker → the pool that it was generated in. None if that cannot be determined."""
    was, details, _, _ = read_trailer(file)
    workers = list(_under("pools", details))
    if not workers:
        return None
    if sizes := _under(_POOL_SIZES, details):
        rest = iter(workers)
        return {
            worker: pool.replace("_", "-")
            for pool, size in sizes.items()
            if size.isdigit()
            for worker in islice(rest, int(size))
        }
    if len(plan.pools) > 1 and checksum(_in_order(encode(plan)["pools"], workers)) != (was or {}).get("pools"):
        return None  # earlier releases recorded no sizes, so only a mere change of order can be recognized
    return {node.name: pool.name for pool in plan.pools for node in pool.nodes}


def _in_order(pools: list[Any], workers: list[str]) -> list[Any]:
    """Encoded pools and their nodes, sorted by these names."""
    positions = {name: position for position, name in enumerate(workers)}

    def position_of(node: Any) -> int:
        return positions.get(node["name"], len(positions))

    ordered = [{**pool, "nodes": sorted(pool["nodes"], key=position_of)} for pool in pools]
    return sorted(ordered, key=lambda pool: position_of(pool["nodes"][0]))


def generated_parts(file: bytes) -> Mapping[str, str]:
    """The checksum of each top-level field and each stage, in the order in which they were generated."""
    return read_trailer(file).parts or {}


def generated_choices(file: bytes) -> dict[Option, list[Any]]:
    """The values that the plan's options were generated with. Empty if the file does not record them."""
    return read_choices(read_trailer(file).values)


def stages_by_part(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The stages of an encoded plan, by the names of their checksums."""
    return {f"{hop['to']}/{stage['stage']}": stage for hop in fields["hops"] for stage in hop["stages"]}


def generated_target_counts(file: bytes) -> dict[str, int]:
    """`target_counts` of the plan as it was generated. Empty if the file does not record them."""
    counts = _under(_COUNT, read_trailer(file).details)
    return {name.replace("_", "-"): int(count) for name, count in counts.items() if count.isdigit()}


def target_counts(plan: Plan) -> dict[str, int]:
    """For each step, and each option that slows a stage down, to how many targets it applies. Each hop counts."""
    targets_by_name: dict[str, set[tuple[str, str]]] = {}
    for hop, stage, targets in stages_of(plan):
        in_hop = {(str(hop.to), target.name) for target in targets}
        for name in (*(planned.step.NAME for planned in stage.steps), *_brakes(stage)):
            targets_by_name.setdefault(name, set()).update(in_hop)
    return {name: len(targets) for name, targets in targets_by_name.items()}


def _brakes(stage: Stage) -> Iterator[str]:
    options = {
        "canary": isinstance(stage.targets, PoolTargets) and stage.targets.count,
        "window": stage.window,
        "drainLimitSeconds": stage.drain_limit_seconds,
        "pause": stage.after and stage.after.pause,
        "soakSeconds": stage.after and stage.after.soak_seconds,
    }
    return (name for name, value in options.items() if value)


def _under(part: str, details: Mapping[str, str]) -> dict[str, str]:
    return {name.removeprefix(f"{part}/"): value for name, value in details.items() if name.startswith(f"{part}/")}


def _differences(was: Mapping[str, str], now: Mapping[str, str]) -> Iterator[tuple[str, How]]:
    for name in {**was, **now}:
        if was.get(name) == now.get(name):
            continue
        if name not in was:
            yield name, "added"
        elif name not in now:
            yield name, "removed"
        else:
            yield name, "changed"


def _edited_entries(part: str, fields: Mapping[str, Any], details: Mapping[str, str]) -> tuple[EditedEntry, ...] | None:
    was, values = _under(part, details), _entries(part, fields)
    if not was:
        return None
    now = {name: checksum(value) for name, value in values.items()}
    return tuple(EditedEntry(name, how, values.get(name)) for name, how in _differences(was, now))


def _entries(part: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """The nodes, fields or findings of a part, by name. A worker includes the properties of its pool."""
    value = fields.get(part, ())
    entries: dict[str, Any] = {}
    if part == "clusterConfiguration":
        entries = dict(value)
    elif part == "controlPlanes":
        entries = {node["name"]: node for node in value}
    elif part == "pools" and sum(len(pool["nodes"]) for pool in value) <= _MOST_WORKERS:
        entries = {node["name"]: {**pool, "nodes": None, **node} for pool in value for node in pool["nodes"]}
    elif part == "preflight":
        for finding in value:
            entries.setdefault(finding["check"], []).append(finding)
    return entries


def _parts(fields: Mapping[str, Any]) -> dict[str, str]:
    """One checksum for each top-level field, and one for each stage."""
    parts = {key: fields[key] for key in sorted(fields.keys() - _CONSTANT - {"hops"})} | stages_by_part(fields)
    return {key: checksum(part) for key, part in parts.items()}
