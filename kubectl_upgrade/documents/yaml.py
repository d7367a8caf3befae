"""Reads a small, safe subset of YAML 1.2, and records the position of every value."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any
from unicodedata import category

import yaml

from kubectl_upgrade.documents.limits import MAX_BYTES
from kubectl_upgrade.documents.problem import Problem, Where, format_location, quote_value
from kubectl_upgrade.text.formatting import UNSEEN
from kubectl_upgrade.text.parse_errors import ParseError

type Plain = Scalar | list[Plain] | dict[str, Plain]
# line and column, both from 1
type Position = tuple[int, int]

MAX_DEPTH = 16
MAX_SCALAR = 8 * 2**10
# enough for 20,000 workers
MAX_VALUES = 100_000

_VERSION = (1, 2)
_SAVE = "save it as UTF-8"
_INSTEAD_OF = {"\t": "indent with spaces", "\r": "save the file with LF or CRLF line endings"}
# An invisible character other than a line ending. That includes tabs and single carriage returns, which do not look the
# same in all viewers. CRLF is allowed: git writes it on Windows.
_UNSEEN = re.compile(rf"[{UNSEEN}](?<!\n)(?<!\r(?=\n))")
# a line up to the `#` that starts its comment
_COMMENT = re.compile(r"""(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^"'])*?(?<!\S)#""")


class DocumentError(Exception):
    """The file is invalid YAML, or uses an unsupported feature. Parsing stopped at `position`."""

    def __init__(self, position: Position, message: str, fix: str = "") -> None:
        super().__init__(f"{position[0]}:{position[1]}: {message}")
        self.position = position
        self.message = message
        self.fix = fix


@dataclass(frozen=True, slots=True)
class Document:
    """Plain data, and the position at which each value begins."""

    data: Plain
    positions: dict[Where, Position]
    keys: dict[Where, Position] = field(default_factory=dict)
    """positions of the keys whose values begin on a later line"""
    header: str = ""
    """the comments at the top"""
    text: str = ""

    def position(self, where: Where) -> Position:
        """Position of a value. If the file has no such value, position of the innermost one around it."""
        while where not in self.positions and where:
            where = where[:-1]
        return self.positions.get(where, (1, 1))

    def located(self, problems: Iterable[Problem], name: str, root: str) -> Iterator[str]:
        """One line per problem, in file order: `p.yaml:12:5: hops[0].to: …`. `root` names the whole document."""
        placed = sorted(((self._place(problem), problem) for problem in problems), key=lambda pair: pair[0])
        return (f"{name}:{line}:{column}: {problem.told(root)}" for (line, column), problem in placed)

    def _place(self, problem: Problem) -> Position:
        return (problem.in_key and self.keys.get(problem.where)) or self.position(problem.where)


def read_yaml(data: bytes, *, anchors: bool = False, own: bool = False) -> Document:
    """Parse one document. DocumentError for anything but plain mappings, lists and scalars.

    `anchors`: allow anchors and aliases for scalars. Plans do not, so that a reviewer sees each value where it is used.
    `own`: the user wrote this file and it is not reviewed, so its comments may contain any text, such as joined emoji.
    It may also consist of comments only; its data is then None. Its decimal numbers stay text, because they are
    versions: 1.40 is not 1.4.
    """
    if len(data) > MAX_BYTES:
        raise DocumentError((1, 1), f"the file has {len(data)} bytes, but the limit is {MAX_BYTES}")
    text = _visible_text(data, own=own)
    composer = _Composer(text, anchors, decimals_as_text=own)
    try:
        header = "\n".join(takewhile(lambda line: line.startswith("#"), text.splitlines()))
        return replace(composer.document(may_be_empty=own), header=header, text=text)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        position = (mark.line + 1, mark.column + 1) if mark else (1, 1)
        reason = " ".join(part for part in (error.context, error.problem) if part)
        raise DocumentError(position, f"invalid YAML: {reason}", paste_hint(text)) from error
    except yaml.YAMLError as error:
        raise DocumentError((1, 1), "invalid YAML: the file contains characters that YAML does not allow") from error


def paste_hint(text: str) -> str:
    """Suggest a fix for text that was copied from a web page or a chat. Empty for other text."""
    if text.lstrip().startswith("```"):
        return "remove the lines that begin with ```"
    return "replace its no-break spaces (U+00A0) with plain spaces" if "\N{NO-BREAK SPACE}" in text else ""


class _Decoder(yaml.reader.Reader):
    """PyYAML's decoder, without its check of characters: ours names the line, and what to do."""

    def check_printable(self, data: str) -> None:
        pass


def yaml_text(data: bytes) -> str:
    """The text of a YAML file, which may be UTF-8 or UTF-16. Raises DocumentError for any other encoding."""
    try:
        text: str = _Decoder(data).buffer.removeprefix("\N{BYTE ORDER MARK}").removesuffix("\0")
    except yaml.reader.ReaderError as error:
        position = (data.count(b"\n", 0, error.position) + 1, 1)
        raise DocumentError(position, f"the file is not {error.encoding.upper()}", _SAVE) from error
    if "\0" in text[:4]:
        raise DocumentError((1, 1), "the file is UTF-16 or UTF-32 without a byte order mark", _SAVE)
    return text


def _visible_text(data: bytes, *, own: bool) -> str:
    text = yaml_text(data)
    unseen = _unseen_outside_comments(text) if own else _UNSEEN.search(text)
    if unseen:
        start = text.rfind("\n", 0, unseen.start())
        position = (text.count("\n", 0, unseen.start()) + 1, unseen.start() - start)
        raise DocumentError(
            position,
            f"invisible character U+{ord(unseen[0]):04X} is not allowed",
            _INSTEAD_OF.get(unseen[0], "remove it"),
        )
    return text


def _unseen_outside_comments(text: str) -> re.Match[str] | None:
    """Find the first invisible character, but allow tabs and formatting characters inside comments.

    Other characters are refused there too, because a line separator would end the comment.
    """
    comment_end = 0
    for match in _UNSEEN.finditer(text):
        if match[0] != "\t" and category(match[0]) != "Cf":
            return match
        if match.start() < comment_end:  # examine each line only once
            continue
        if not _COMMENT.match(text[text.rfind("\n", 0, match.start()) + 1 : match.start()]):
            return match
        comment_end = text.find("\n", match.start())
        if comment_end < 0:
            comment_end = len(text)
    return None


@dataclass(slots=True)
class _Composer:
    """Builds plain data from libyaml's events. Any other feature of YAML is refused as soon as it appears."""

    text: str
    anchors: bool
    decimals_as_text: bool
    named: dict[str | None, Scalar] = field(default_factory=dict)
    """values that have an anchor"""
    positions: dict[Where, Position] = field(default_factory=dict)
    keys: dict[Where, Position] = field(default_factory=dict)
    parser: yaml.CBaseLoader = field(init=False)

    def __post_init__(self) -> None:
        self.parser = yaml.CBaseLoader(self.text)

    def next(self) -> Any:
        """Return the next event. Its type is Any, because the type stubs of PyYAML lack anchors and tags."""
        return self.parser.get_event()

    def document(self, *, may_be_empty: bool) -> Document:
        self.next()
        start = self.next()
        if not isinstance(start, yaml.DocumentStartEvent):
            if may_be_empty:
                return Document(None, {})
            raise DocumentError((1, 1), "the file is empty")
        if start.tags or start.version not in {None, _VERSION}:
            raise DocumentError(_position(start), "directives other than %YAML 1.2 are not supported", "remove them")
        data = self.value(self.next(), ())
        self.next()
        following = self.next()
        if not isinstance(following, yaml.StreamEndEvent):
            raise DocumentError(_position(following), "a second document begins here", "a file can hold only one")
        return Document(data, self.positions, self.keys)

    def value(self, event: Any, where: Where) -> Plain:
        """Build the value that begins with this event, and consume its further events. `where` is its path."""
        self.admit(event, where)
        self.positions[where] = _position(event)
        if isinstance(event, yaml.AliasEvent):
            return self.named[event.anchor]
        if isinstance(event, yaml.ScalarEvent):
            value = _scalar(event)
            if self.decimals_as_text and isinstance(value, float):
                value = str(event.value)
            if event.anchor is not None:
                self.named[event.anchor] = value
            return value
        if isinstance(event, yaml.SequenceStartEvent):
            return self.sequence(where)
        return self.mapping(where)

    def sequence(self, where: Where) -> list[Plain]:
        items: list[Plain] = []
        while not isinstance(event := self.next(), yaml.SequenceEndEvent):
            items.append(self.value(event, (*where, len(items))))
        return items

    def mapping(self, where: Where) -> dict[str, Plain]:
        entries: dict[str, Plain] = {}
        while not isinstance(event := self.next(), yaml.MappingEndEvent):
            key = self.key(event, where)
            if key in entries:
                raise DocumentError(_position(event), f"duplicate key {quote_value(key)}", "keep one of them")
            value = self.next()
            if value.start_mark.line > event.start_mark.line:
                self.keys[*where, key] = _position(event)
            entries[key] = self.value(value, (*where, key))
        return entries

    def key(self, event: Any, where: Where) -> str:
        self.admit(event, where)
        key = _scalar(event) if isinstance(event, yaml.ScalarEvent) else None
        if not isinstance(key, str) or key == "<<":
            raise DocumentError(
                _position(event), f"a key of {format_location(where) or 'the document'} is not a plain string"
            )
        return key

    def admit(self, event: Any, where: Where) -> None:
        """Raise DocumentError if the event has a tag or a forbidden anchor, or exceeds a limit."""
        if event.anchor is not None and not self.may_be_named(event):
            raise DocumentError(
                _position(event), "anchors and aliases are not supported", "write the value out in full"
            )
        if not isinstance(event, yaml.AliasEvent) and event.tag is not None:
            raise DocumentError(
                _position(event), "tags are not supported", "remove the tag; quote the value if it is a string"
            )
        if len(where) > MAX_DEPTH:
            raise DocumentError(_position(event), f"more than {MAX_DEPTH} levels of nesting")
        if len(self.positions) >= MAX_VALUES:
            raise DocumentError(_position(event), f"more than {MAX_VALUES} values")

    def may_be_named(self, event: Any) -> bool:
        """Whether the event's anchor or alias is allowed: only for scalars, and only with `anchors`."""
        if isinstance(event, yaml.AliasEvent):
            return event.anchor in self.named
        return self.anchors and isinstance(event, yaml.ScalarEvent)


def _position(event: Any) -> Position:
    return (event.start_mark.line + 1, event.start_mark.column + 1)


def _scalar(event: yaml.ScalarEvent) -> Scalar:
    if len(event.value) > MAX_SCALAR:
        raise DocumentError(_position(event), f"the value is longer than {MAX_SCALAR} characters")
    if not event.implicit[0]:
        return str(event.value)
    try:
        return resolve(event.value)
    except ValueError as error:
        raise DocumentError(_position(event), str(error), "quote it if it is a string") from error


type Scalar = bool | int | float | str | None

# the core schema: https://yaml.org/spec/1.2.2/#1032-tag-resolution
CORE_SCHEMA = re.compile(
    r"(?P<null>null|Null|NULL|~|)"
    r"|(?P<true>true|True|TRUE)|(?P<false>false|False|FALSE)"
    r"|(?P<decimal>[-+]?[0-9]+)|0o(?P<octal>[0-7]+)|0x(?P<hexadecimal>[0-9a-fA-F]+)"
    r"|(?P<float>[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))"
)
_WORDS: dict[str, bool | None] = {"null": None, "true": True, "false": False}
_BASES = {"decimal": 10, "octal": 8, "hexadecimal": 16}
# more than any number in a plan has; int() is slow with very long ones
_DIGITS = 18


def resolve(text: str) -> Scalar:
    """Return the value of a plain scalar by YAML 1.2's core schema. ValueError for a number that is too long."""
    match = CORE_SCHEMA.fullmatch(text)
    if match is None:
        return text
    kind = match.lastgroup or ""
    if kind in _WORDS:
        return _WORDS[kind]
    if len(text) > _DIGITS:
        raise ParseError("the number has too many digits")
    if kind == "float":
        return float(text.lower().replace(".inf", "inf").replace(".nan", "nan"))
    return int(match[kind], _BASES[kind])
