"""Writes and reads the comment at the end of a plan file, which records the plan as it was generated.

The record consists of lines with a label and words: `# pools: w1=392faee3` is the entry `pools/w1`. Earlier releases
wrote these lines into the file. They are now packed into one word, because they mean nothing to a reviewer.
"""

import hashlib
import json
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from kubectl_upgrade.model.text import encoding_of
from kubectl_upgrade.planfile.packing import pack, unpack

_HEADING = "# Checksums of the plan as generated, which `show` uses to list your edits and `apply` ignores:"
_PACKED = re.compile(r"\s*+#[ \t]*+([A-Za-z]++)")
_FIELDS, _VALUES = "fields", "values"
_LINE = re.compile(r"^[ \t]*#[ \t]*([\w.-]{1,100}): (.*)", re.ASCII | re.MULTILINE)
_ENTRY = re.compile(r"(?<= )([\w./-]{1,300})=([0-9a-f]{1,8})\b", re.ASCII)
_VALUE = re.compile(r"(?<= )[\w.]{1,300}=[!-~]{1,300}", re.ASCII)
_HOP = re.compile("v[0-9]")

# the heading of earlier releases that did not pack the lines
_UNPACKED = "# Checksums of the generated plan."
# their checksum of the details and values, and their number of parts, which reveal deleted words
_ALL, _PART_COUNT = "all", "checksums/parts"
# they wrote `true` and `600` as `TRUE` and `6_0_0`
_DIGIT_SEPARATOR = re.compile("(?<=[0-9])_(?=[0-9%])")
# the headings of even earlier releases, whose lines have no labels; the oldest files have only the second block
_OLD_DETAILS = "# Checksums of single nodes, fields and findings, and the number of targets of each step."
_OLD_PARTS = "# Checksums of this plan as it was generated. `show` uses them to list the parts that were edited."
_OLD_VALUE = "was/"


class Trailer(NamedTuple):
    """What a file records. Details and values are empty if they are missing or damaged."""

    parts: Mapping[str, str] | None
    """the checksum of each top-level field, and of each stage as `VERSION/STAGE`; None if the file has none"""
    details: Mapping[str, str]
    """`PART/NAME` → the checksum of a node, field or finding, or the number of a step's targets"""
    values: list[str]
    """the words of `choice_words`"""
    damaged: bool = False
    """some of these comments were deleted or changed"""


def trailer_lines(trailer: Trailer) -> Iterator[str]:
    """The last lines of a plan file."""
    sections: dict[str, list[str]] = {}
    for path, value in {**(trailer.parts or {}), **trailer.details}.items():
        label, _, name = path.partition("/") if "/" in path else (_FIELDS, "", path)
        sections.setdefault(label, []).append(f"{name}={value}")
    sections[_VALUES] = trailer.values
    yield _HEADING
    yield "# " + pack("\n".join(f"# {label}: {' '.join(words)}" for label, words in sections.items()))


def read_trailer(file: bytes) -> Trailer:
    """Read the comments of this or an earlier release."""
    text = file.decode(encoding_of(file))
    heading = max((_OLD_PARTS, _UNPACKED, _HEADING), key=text.rfind)
    if heading == _OLD_PARTS:
        return _old_trailer(text)
    rest = text.rpartition(heading)[2]
    if heading == _UNPACKED:
        return _unpacked_trailer(rest)
    packed = _PACKED.match(rest)
    parts, details, values = _parse_lines(unpack(packed[1]) if packed else "")
    return Trailer(parts or None, details, values, damaged=not parts)


def _parse_lines(text: str) -> tuple[dict[str, str], dict[str, str], list[str]]:
    parts: dict[str, str] = {}
    details: dict[str, str] = {}
    values: list[str] = []
    for label, words in _LINE.findall(text):
        if label == _VALUES:
            values += _VALUE.findall(f" {words}")
        elif label == _FIELDS:
            parts.update(_ENTRY.findall(f" {words}"))
        else:
            entries = parts if _HOP.match(label) else details
            entries.update((f"{label}/{name}", value) for name, value in _ENTRY.findall(f" {words}"))
    return parts, details, values


def _unpacked_trailer(text: str) -> Trailer:
    parts, details, words = _parse_lines(text)
    if parts.pop(_ALL, "") != checksum([details, words]):
        return Trailer(parts or None, {}, [], damaged=True)
    pairs = (word.split("=", 1) for word in words)
    values = [f"{name}={_DIGIT_SEPARATOR.sub('', value).swapcase()}" for name, value in pairs]
    count = str(len(parts))
    return Trailer(parts or None, details, values, damaged=details.pop(_PART_COUNT, count) != count)


def _old_trailer(text: str) -> Trailer:
    before, separator, parts = text.rpartition(_OLD_PARTS)
    if not separator:
        return Trailer(None, {}, [])
    details = dict(_ENTRY.findall(before.partition(_OLD_DETAILS)[2]))
    if details and details.pop(_ALL, "") != checksum(details):
        return Trailer(dict(_ENTRY.findall(parts)), {}, [], damaged=True)
    values = [name.removeprefix(_OLD_VALUE) for name in details if name.startswith(_OLD_VALUE)]
    return Trailer(dict(_ENTRY.findall(parts)), details, values)


def checksum(value: object) -> str:
    """The checksum of plain data."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:8]
