"""Finds the parts of a plan that were edited after it was generated, by comparing it with the trailer of its file.

This reveals edits that no comparison with a default plan can find, such as a deleted finding, node or hook.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Literal, NamedTuple

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.documents.yaml import yaml_text
from kubectl_upgrade.older_formats.checksums import current_checksums, recorded_checksums
from kubectl_upgrade.planfile.edits.checksums import checksum, entries_of
from kubectl_upgrade.planfile.edits.trailer import COPIED, Original, facts_of, read_original
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.text.formatting import some_of

type How = Literal["added", "removed", "changed", "reordered"]


class EditedEntry(NamedTuple):
    """A node, setting or finding within an edited part."""

    name: str
    how: How
    now: Any
    """its current value; None if it was removed"""


class Edit(NamedTuple):
    """A top-level field, or a stage as `VERSION/STAGE`, that is not as it was generated."""

    part: str
    how: How
    entries: tuple[EditedEntry, ...] | None = None
    """None if the file has no checksums for the entries of this part"""

    def __str__(self) -> str:
        entries = some_of([f"{entry.name} {entry.how}" for entry in self.entries or ()])
        return f"{self.part} {self.how}" + (f" ({entries})" if entries else "")


class Edits(NamedTuple):
    """All edits of a plan."""

    parts: list[Edit]
    original: Original | None
    """None if the file has only checksums, which do not show what an edited part was"""


def find_edits(plan: Plan, file: bytes) -> Edits | None:
    """Return the plan's edits, or None if its trailer is missing or unreadable.

    `file`: the bytes that the plan was read from. The trailer is the comment at their end (trailer.py).
    """
    text, fields = yaml_text(file), encode(plan)
    if original := read_original(plan, text):
        facts = facts_of(fields)
        was = {**original.checksums, **_copied_parts(original.plan)}
        now = {key: checksum(value) for key, value in facts.items()} | _copied_parts(plan)
        parts = [edit._replace(entries=_edited_entries(edit.part, facts, original)) for edit in _edits(was, now)]
        return Edits(parts, original)
    if plan.converted_from and (recorded := recorded_checksums(text)):
        return Edits([*_edits(recorded, current_checksums(plan.converted_from.fields))], None)
    return None


def stages_by_part(plan: Plan) -> dict[str, Stage]:
    """The stages of all hops, as `VERSION/STAGE`."""
    return {f"{hop.to}/{stage.stage}": stage for hop in plan.hops for stage in hop.stages}


def _copied_parts(plan: Plan) -> dict[str, Any]:
    """The fields that the trailer has a copy of, with each stage as a part of its own."""
    fields = encode(replace(plan, hops=(), pools=()))
    return {key: value for key, value in fields.items() if key in COPIED} | stages_by_part(plan)


def _edits(was: Mapping[str, object], now: Mapping[str, object]) -> Iterator[Edit]:
    """Compare two mappings of part → value. Also report it if the stages that both have are in another order."""
    yield from (Edit(part, how) for part, how in _differences(was, now))
    before, after = ([part for part in one if "/" in part and part in other] for one, other in ((was, now), (now, was)))
    if before != after:
        yield Edit("stages", "reordered")


def _differences(was: Mapping[str, object], now: Mapping[str, object]) -> Iterator[tuple[str, How]]:
    for name in {**was, **now}:
        if name not in was:
            yield name, "added"
        elif name not in now:
            yield name, "removed"
        elif was[name] != now[name]:
            yield name, "changed"


def _edited_entries(part: str, facts: Mapping[str, Any], original: Original) -> tuple[EditedEntry, ...] | None:
    if part not in original.entries:
        return None
    values = entries_of(part, facts.get(part, ()))
    now = {name: checksum(value) for name, value in values.items()}
    return tuple(EditedEntry(name, how, values.get(name)) for name, how in _differences(original.entries[part], now))
