"""Writes YAML that is easy to review, and that has the same meaning in YAML 1.1 and 1.2."""

import json
import re
from collections.abc import Iterator
from functools import lru_cache
from math import inf
from typing import Any

import yaml
from yaml import safe_dump

from kubectl_upgrade.documents.yaml import CORE_SCHEMA

# words, versions, hashes, addresses and short sentences; all other texts are quoted, whether they need it or not
_PLAIN = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9 ._/@+()%-]|:(?=[A-Za-z0-9/+]))*(?<! )")
_ONE_LETTER_BOOLEANS = frozenset("yYnN")
_YAML_1_1: Any = yaml.resolver.Resolver()
_TEXT = "tag:yaml.org,2002:str"


def stays_text(text: str) -> bool:
    """Is this text still a string without quotes, by the rules of both YAML 1.2 and 1.1?"""
    return (
        _PLAIN.fullmatch(text) is not None
        and CORE_SCHEMA.fullmatch(text) is None
        and text not in _ONE_LETTER_BOOLEANS
        and _YAML_1_1.resolve(yaml.ScalarNode, text, (True, False)) == _TEXT
    )


# characters, counted as JSON; a longer mapping gets one line for each field
_LINE = 240
# PyYAML escapes characters above U+FFFF, such as emoji. It writes a backslash in the text as two.
_ESCAPED = re.compile(r"\\\\|\\U([0-9A-F]{8})")


def write_yaml(fields: dict[str, Any]) -> Iterator[str]:
    """Write a document, or part of one, for easy review: one line per node or step, and few quotes."""
    for key, value in fields.items():
        yield from _field(_inline(key), value)


def _lines(value: Any) -> Iterator[str]:
    """Yield the lines of a value: in block style if it is too large for one line, and otherwise in flow style."""
    if isinstance(value, dict) and not _fits_a_line(value):
        yield from write_yaml(value)
    elif isinstance(value, list) and any(map(_has_own_line, value)):
        for part in value:
            first, *others = _lines(part)
            yield f"- {first}"
            yield from (f"  {line}" for line in others)
    else:
        yield _inline(value)


def _field(key: str, value: Any) -> Iterator[str]:
    first, *others = _lines(value)
    if isinstance(value, list) and first.startswith("- "):
        yield from (f"{key}:", first, *others)
    elif others or (isinstance(value, dict) and not _fits_a_line(value)):
        yield from (f"{key}:", *(f"  {line}" for line in (first, *others)))
    else:
        yield f"{key}: {first}"


def _inline(value: Any) -> str:
    """Return a value on one line, in flow style: `{name: cp1, ports: [80, 443]}`."""
    if isinstance(value, dict):
        return f"{{{', '.join(f'{_inline(key)}: {_inline(part)}' for key, part in value.items())}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_inline, value))}]"
    if isinstance(value, str):
        return _text(value)
    return json.dumps(value)


@lru_cache(maxsize=1024)  # keys and the names of steps repeat
def _text(text: str) -> str:
    return text if stays_text(text) else _quoted(text)


def _quoted(text: str) -> str:
    if text.isascii() and text.isprintable():  # the same result, a hundred times faster
        return json.dumps(text)
    written = safe_dump(text, default_style='"', allow_unicode=True, width=inf).removesuffix("\n")
    return _ESCAPED.sub(lambda match: chr(int(match[1], 16)) if match[1] else match[0], written)


def _has_own_line(part: Any) -> bool:
    """Whether a list item needs its own line. Mappings do, and strings with a space or a slash; plain names do not."""
    return isinstance(part, dict) or (isinstance(part, str) and (" " in part or "/" in part))


def _fits_a_line(mapping: dict[str, Any]) -> bool:
    """Whether a mapping is written on one line. It never is if it has a list whose items need their own lines.

    Otherwise, a plan's step (which has the key `do`) is, if the mappings in it are. Any other mapping must be short,
    and contain no further mapping.
    """
    lists = [value for value in mapping.values() if isinstance(value, list)]
    if any(_has_own_line(part) for parts in lists for part in parts):
        return False
    if "do" in mapping:
        return all(_fits_a_line(value) for value in mapping.values() if isinstance(value, dict))
    return not any(isinstance(value, dict) for value in mapping.values()) and len(json.dumps(mapping)) <= _LINE
