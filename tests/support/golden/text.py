"""Turns a value into text that is the same in every run and on every machine."""

import dataclasses
import re
from collections.abc import Mapping
from enum import Enum
from pathlib import Path

_UNIT = r"\d+(?:\.\d+)? ?(?:ms|s|min|h)\b"
_VOLATILE = [
    (re.compile(pattern), placeholder)
    for pattern, placeholder in (
        (r"(?:/[\w.-]+)*/pytest-of-[^/]+/pytest-\d+(?:/popen-gw\d+)?/[\w.-]*\w", "<tmp>"),
        (re.escape(str(Path(__file__).parents[3])) + "(?=/)", "<repository>"),
        (r"(?:(?<=127\.0\.0\.1:)|(?<=localhost:))[3-6]\d{4}\b", "<port>"),
        (r"\b\d+\.\d+\.\d+\+(?:g[0-9a-f]{8}(?:\.dirty)?|unknown)\b", "<version>"),
        (r"\b\d{4}-\d\d-\d\d(?!\d)", "<date>"),
        (r"(?<![\d:])\d\d:\d\d:\d\d(?![\d:])", "<time>"),
        (r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "<uid>"),
        (r"\b(?:[0-9a-f]{4}){2,}\b", "<id>"),
        (r"(?<=[\w>]-)(?=[a-f]*\d)[0-9a-f]{5,10}\b", "<id>"),  # the generated suffix of a pod's name
        (rf"(?<![\w.-]){_UNIT}(?: ?{_UNIT})*", "<duration>"),
    )
]
_CONTROL_CHARACTER = re.compile(r"[^\n\t -~]")


def render(value: object) -> str:
    """A string as it is; collections and dataclasses with one item or field on each line."""
    if isinstance(value, Enum):
        return value.name
    if dataclasses.is_dataclass(value) and type(value).__str__ is object.__str__:
        value = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return "\n".join(_nested(f"{render(key)}: ", item) for key, item in value.items()) or "{}"
    if isinstance(value, set | frozenset):
        value = sorted(value, key=render)
    if isinstance(value, list | tuple):
        return "\n".join(_nested("- ", item) for item in value) or "[]"
    return str(value)


def normalize(text: str) -> str:
    """Replace what varies between runs, and drop or escape what an editor would damage."""
    for pattern, placeholder in _VOLATILE:
        text = pattern.sub(placeholder, text)
    text = _CONTROL_CHARACTER.sub(lambda found: found[0] if found[0].isprintable() else ascii(found[0])[1:-1], text)
    return "\n".join(line.rstrip() for line in text.split("\n")).rstrip()


def _nested(prefix: str, value: object) -> str:
    text = render(value)
    if "\n" in text and prefix != "- ":
        text = f"\n{text}"
    return prefix + text.replace("\n", "\n  ")
