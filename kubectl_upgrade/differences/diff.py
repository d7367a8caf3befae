"""The redacted difference between two versions of a document.

YAML and flags are parsed and written again, so comments, quoting and the order of keys and flags make no difference.
"""

import json
import re
import shlex
from collections.abc import Callable, Iterator
from difflib import SequenceMatcher
from typing import Any, NamedTuple

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.text.formatting import escape_for_terminal
from kubectl_upgrade.text.redaction import MASK, Redactor, mask

MAX_LINES = 200
# only unchanged lines and hunk headers are shortened
MAX_WIDTH = 300
_MAX_DOCUMENT_LINES = 2000
_CONTEXT = 1
# a string that is shown without quotes, unless it matches _NOT_A_STRING
_UNQUOTED = re.compile(r"[\w/*.-]([^\n#]*[^\s:#])?")
# stands for a hidden value while lines are compared; equal values have the same number
_NUMBERED = re.compile(rf"{re.escape(MASK)}\ue000([0-9]+)\ue000")
# the key or flag at the start of a line: `image` in `  image: x`, `v` in `- --v=2`
_LABEL = re.compile(r"[\s-]*([^\s:=\ue000]*)")
_NOT_A_STRING = re.compile(r"true|false|null|[0-9]+(\.[0-9]+)?")


class NotComparableError(ValueError):
    """Why a document's difference cannot be shown. The message never quotes the document."""


class Line(NamedTuple):
    """A line of a document, and the keys that it is under."""

    text: str
    path: str = ""
    item: str = ""
    """if it has a hidden value: the name of the list item that it belongs to, such as an environment variable"""


type Layout = Callable[[Any, Redactor], Iterator[Line]]


def parsed_yaml(text: str) -> Any:
    """A mapping, or None if the text is empty."""
    try:
        document = only_document(text, max_aliased=0)  # an alias could show a secret under a harmless key
    except ValueError as error:
        raise NotComparableError("it is not plain YAML") from error
    if document is not None and not isinstance(document, dict):
        raise NotComparableError("it is not a YAML mapping")
    return document


def parsed_flags(text: str) -> list[str]:
    """The words in kubeadm-flags.env, which has a line such as `KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.7 --v=2"`."""
    values = re.findall(r"^\s*KUBELET_KUBEADM_ARGS\s*=(.*)", text.replace("\\\n", ""), re.MULTILINE)
    return " ".join(shlex.split(values[-1])).split() if values else []


def as_yaml(document: Any, redactor: Redactor) -> Iterator[Line]:
    """Block style with sorted keys, as kubeadm writes it."""
    return _yaml_lines(redactor.tree(document), "") if document else iter(())


def as_flags(words: list[str], redactor: Redactor) -> Iterator[Line]:
    """One flag in each line. They are sorted, as kubeadm sorts them when it rewrites the file."""
    flags = re.split(r" (?=--)", " ".join(redactor.words(words))) if words else []
    return map(Line, sorted(flags))


def as_text(text: str, redactor: Redactor) -> Iterator[Line]:
    """The lines as they are."""
    return (Line(redactor.line(line)) for line in text.splitlines())


def as_hidden_values(data: dict[str, str], redactor: Redactor) -> Iterator[Line]:
    """Only the keys of a mapping."""
    return (Line(f"{key}: {redactor.hide(data[key])}") for key in sorted(data))


def _yaml_lines(value: Any, path: str) -> Iterator[Line]:
    """Write a value as block YAML. `path`: the keys above it, such as `spec.containers`."""
    if isinstance(value, dict) and value:
        for key in sorted(value, key=str):
            inner, below = value[key], f"{path}.{key}".removeprefix(".")
            if key == "command" and isinstance(inner, list):
                inner = _sorted_flags(inner)
            if inner and isinstance(inner, (dict, list)):
                indent = "  " if isinstance(inner, dict) else ""
                yield Line(f"{_scalar(key)}:", path)
                yield from (line._replace(text=indent + line.text) for line in _yaml_lines(inner, below))
            else:
                yield Line(f"{_scalar(key)}: {_scalar(inner)}", path)
    elif isinstance(value, list) and value:
        for item in value:
            name = str(item.get("name", "")) if isinstance(item, dict) else ""
            for number, line in enumerate(_yaml_lines(item, path)):
                # other lines are compared without the name, so that renaming an item changes only one line
                owner = line.item or (name if _NUMBERED.search(line.text) else "")
                yield Line(("  " if number else "- ") + line.text, line.path, owner)
    else:
        yield Line(_scalar(value), path)


def _sorted_flags(command: list[Any]) -> list[Any]:
    """Sort flags by name if that keeps their meaning. A flag that a plan keeps moves to the end of its command."""
    if not all(str(word).startswith("--") and "=" in word for word in command[1:]):
        return command
    return [*command[:1], *sorted(command[1:], key=lambda flag: flag.partition("=")[0])]


def _scalar(value: Any) -> str:
    if isinstance(value, str) and _UNQUOTED.fullmatch(value) and not _NOT_A_STRING.fullmatch(value):
        return value
    return json.dumps(value, default=str, ensure_ascii=False)


def difference(old: Any, new: Any, layout: Layout) -> tuple[str, ...]:
    """A unified diff whose hunks name their place by keys, because line numbers would differ between nodes.

    Hidden values are compared too. One is marked unless the other side has it in the same place.
    """
    numbers: dict[str, int] = {}
    redactor = Redactor(lambda value: f"{MASK}\ue000{numbers.setdefault(value, len(numbers))}\ue000")
    before, after = list(layout(old, redactor)), list(layout(new, redactor))
    if max(len(before), len(after)) > _MAX_DOCUMENT_LINES:
        raise NotComparableError(f"it has more than {_MAX_DOCUMENT_LINES} lines")
    lines = [escape_for_terminal(line).replace("\n", "\\n") for line in _hunks(before, after)]
    more = len(lines) - MAX_LINES
    if more > 0:
        return (*lines[:MAX_LINES], f"@@ ({more} more lines are not shown)")
    return tuple(lines)


def _place(line: Line) -> tuple[str, ...]:
    """Identifies the field, flag or directive in a line."""
    return line.path, line.item, *_LABEL.findall(line.text)[:1]


def _hidden_values(lines: list[Line]) -> set[tuple[tuple[str, ...], str]]:
    """The place and the number of each hidden value in these lines."""
    return {(_place(line), number) for line in lines for number in _NUMBERED.findall(line.text)}


def _hunks(old: list[Line], new: list[Line]) -> Iterator[str]:
    """The lines of the diff. Each hunk starts with `@@ PATH`, the keys above its first changed line."""
    unchanged = _hidden_values(old) & _hidden_values(new)

    def shown(line: Line, side: str) -> str:
        place = _place(line)
        return _NUMBERED.sub(lambda match: mask(side, changes=(place, match[1]) not in unchanged), line.text)

    for hunk in SequenceMatcher(None, old, new).get_grouped_opcodes(_CONTEXT):
        first = next([*old[a:b], *new[c:d]][0] for kind, a, b, c, d in hunk if kind != "equal")
        yield _shortened(f"@@ {first.path}".rstrip())
        for kind, a, b, c, d in hunk:
            if kind == "equal":
                yield from (_shortened(f"  {shown(line, 'old')}") for line in old[a:b])
            else:
                yield from (f"- {shown(line, 'old')}" for line in old[a:b])
                yield from (f"+ {shown(line, 'new')}" for line in new[c:d])


def _shortened(text: str) -> str:
    return text if len(text) <= MAX_WIDTH else f"{text[:MAX_WIDTH]}…"
