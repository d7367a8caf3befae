"""Writes and reads the comment at the end of a plan file, which records the plan as it was generated.

The comment is a packed YAML document, with a copy of what `plan` chose and checksums of the facts that it found. It is
not a signature: whoever edits a plan can also replace it. It is therefore read with the same guards as the plan.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Annotated, Any, NamedTuple

from kubectl_upgrade.documents.codec import decoder, encode, fields_of
from kubectl_upgrade.documents.packing import pack, unpack, word_after
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.documents.yaml import DocumentError, read_yaml
from kubectl_upgrade.documents.yaml_writer import write_yaml
from kubectl_upgrade.model.plan.types import Pattern
from kubectl_upgrade.planfile.edits.checksums import checksum, entries_of
from kubectl_upgrade.planfile.plan import Plan

_HEADING = "# Compressed copy and checksums of the generated plan. `show` uses them to list your edits:"
OPTIONS = frozenset({"availability", "mayLose", "recoveryLimitSeconds", "surge"})
# the fields that are copied. Every other field counts as a fact, including those that are added later
COPIED = OPTIONS | {"waivers", "hops"}
# more workers get no checksums of their own, which would make the file a fifth larger
_MOST_WORKERS = 1000
# `FIELD=CHECKSUM`, `FIELD/ENTRY=CHECKSUM` or `pools/POOL/WORKER=CHECKSUM`
_Checksum = Annotated[str, Pattern(r"[A-Za-z]{1,100}(/[-.A-Za-z0-9]{1,640}){0,2}=[0-9a-f]{8}")]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Record:
    copy: dict[str, Any]
    checksums: tuple[_Checksum, ...]


class Original(NamedTuple):
    """A plan as it was generated."""

    plan: Plan
    """the original hops, options and waivers, with the current facts. It may break invariants, so never apply it"""
    checksums: Mapping[str, str]
    """field → the checksum of that fact"""
    entries: Mapping[str, Mapping[str, str]]
    """field → the checksum of each of its nodes, settings or findings"""
    pools: Mapping[str, str]
    """worker → its pool"""


def facts_of(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of an encoded plan that get checksums."""
    return {key: value for key, value in fields.items() if key not in {*COPIED, "apiVersion", "kind"}}


def trailer_lines(plan: Plan) -> Iterator[str]:
    """The last lines of a plan file."""
    fields = encode(plan)
    copy = {key: value for key, value in fields.items() if key in COPIED}
    record = {"copy": copy, "checksums": [*_checksums(plan, fields)]}
    yield _HEADING
    yield "# " + pack("\n".join(write_yaml(record)).encode())


def _checksums(plan: Plan, fields: Mapping[str, Any]) -> Iterator[str]:
    pools = {node.name: pool.name for pool in plan.pools for node in pool.nodes}
    for key, value in facts_of(fields).items():
        yield f"{key}={checksum(value)}"
        if key != "pools" or len(pools) <= _MOST_WORKERS:
            for name, entry in entries_of(key, value).items():
                parent = f"{key}/{pools[name]}" if key == "pools" else key
                yield f"{parent}/{name}={checksum(entry)}"


def read_original(plan: Plan, text: str) -> Original | None:
    """What the text of the plan's file records. None if the comment is missing, damaged or invalid."""
    try:
        document = read_yaml(unpack(word_after(_HEADING, text)))
    except DocumentError:
        return None
    problems: list[Problem] = []
    record: _Record = decoder(_Record)(document.data, (), problems)
    if problems or not {"hops"} <= record.copy.keys() <= COPIED:
        return None
    copied = {
        field.name: decoder(field.type)(record.copy[field.key], (), problems)
        if field.key in record.copy
        else field.default
        for field in fields_of(Plan)
        if field.key in COPIED
    }
    return None if problems else _with_checksums(replace(plan, **copied), record.checksums)


def _with_checksums(plan: Plan, words: tuple[str, ...]) -> Original:
    """Sort the trailer's checksums, which have the form of `_Checksum`, into the fields of an Original."""
    checksums: dict[str, str] = {}
    entries: dict[str, dict[str, str]] = {}
    pools: dict[str, str] = {}
    for word in words:
        path, _, value = word.partition("=")
        match path.split("/"):
            case [key]:
                checksums[key] = value
            case [key, name]:
                entries.setdefault(key, {})[name] = value
            case [key, pool, name]:
                entries.setdefault(key, {})[name] = value
                pools[name] = pool
    return Original(plan, checksums, entries, pools)
