"""Converts the plain data of a document to dataclasses and back, and reports every value that the types reject.

Fields are camelCase in documents. The allow-list types in model/plan/types.py define which values a field may have. A
class whose document form differs from its fields provides its own codec: `from_plain` and `to_plain`.
"""

import dataclasses
import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import MISSING, dataclass, is_dataclass
from difflib import get_close_matches
from functools import cache
from types import NoneType
from typing import Annotated, Any, Literal, TypeAliasType, Union, get_args, get_origin, get_type_hints

from kubectl_upgrade.documents.problem import Problem, Where, quote_value
from kubectl_upgrade.model.plan.types import VERSION, OneOf, Pattern, Range, Size
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import UNSEEN

# Takes a value, its location in the document, and a list to which it appends the problems that it finds. If it appends
# any, its result must not be used.
type Decoder = Callable[[object, Where, list[Problem]], Any]

# a quoted string can contain any character as an escape sequence
_UNSEEN = re.compile(f"[{UNSEEN}]")
_ANY_SIZE = Size(0, 10_000)


def decoder(hint: Any) -> Decoder:
    """Return the function that reads values of this type."""
    return _decoder(hint)


@cache
def _decoder(hint: Any) -> Decoder:
    """Build the decoder for a type hint, from the decoders of its parts."""
    if hint is Version:
        return _text(VERSION, Version.parse)
    if hint is bool:
        return _boolean
    if is_dataclass(hint):
        return getattr(hint, "from_plain", None) or _object(hint)
    if members(hint):
        return _either({_kind(member): decoder(member) for member in members(hint)})
    return _generic(get_origin(hint), get_args(hint))


def _generic(origin: Any, arguments: tuple[Any, ...]) -> Decoder:
    if origin is Annotated:
        return _annotated(*arguments)
    if origin is Literal:
        return _choice(arguments)
    if origin is tuple:
        return _list(decoder(arguments[0]), _ANY_SIZE)
    if origin is dict:
        return _mapping
    raise TypeError(f"a document has no form for {origin}")


def _annotated(base: Any, mark: object) -> Decoder:
    if isinstance(mark, Pattern):
        return _text(mark, Version.parse if base is Version else str)
    if isinstance(mark, OneOf):
        return _choice(mark.values)
    if isinstance(mark, Range):
        return _number(mark)
    if isinstance(mark, Size):
        return _list(decoder(get_args(base)[0]), mark)
    raise TypeError(f"a document has no rule {mark}")


def _text(pattern: Pattern, make: Callable[[str], Any]) -> Decoder:
    """A decoder for strings that match the pattern. `make` converts them, for example to a Version."""
    matches = re.compile(pattern.regex).fullmatch

    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        if isinstance(value, str) and matches(value) and (value.isascii() or not _UNSEEN.search(value)):
            return make(value)
        if pattern.numbers and type(value) is int and pattern.numbers.low <= value <= pattern.numbers.high:
            return make(str(value))
        quoted = isinstance(value, int | float) and not isinstance(value, bool) and matches(str(value))
        fix = f'write it in quotes: "{value}"' if quoted else ""
        problems.append(Problem(where, f"{quote_value(value)} is not {pattern.what or pattern.regex}", fix))
        return None

    return decode


def _choice(values: tuple[str, ...]) -> Decoder:
    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        if value not in values or not isinstance(value, str):
            problems.append(Problem(where, f"{quote_value(value)} is not one of: {', '.join(values)}"))
        return value

    return decode


def _number(bounds: Range) -> Decoder:
    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        if isinstance(value, bool) or not isinstance(value, int) or not bounds.low <= value <= bounds.high:
            message = f"{quote_value(value)} is not a whole number from {bounds.low} to {bounds.high}"
            quoted = isinstance(value, str) and value.isascii() and value.isdigit()
            problems.append(Problem(where, message, "write it without quotes" if quoted else ""))
        return value

    return decode


def _boolean(value: object, where: Where, problems: list[Problem]) -> Any:
    if not isinstance(value, bool):
        problems.append(Problem(where, f"{quote_value(value)} is neither true nor false"))
    return value


def _list(item: Decoder, size: Size) -> Decoder:
    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        if not isinstance(value, list | tuple):
            problems.append(Problem(where, f"expected a list, not {quote_value(value)}"))
            return ()
        if not size.low <= len(value) <= size.high:
            problems.append(Problem(where, f"{len(value)} items, but only {size.low} to {size.high} are allowed"))
        texts = [part for part in value if isinstance(part, str)]
        if len(texts) != len(set(texts)):
            problems.append(Problem(where, "an item is listed twice", "list each item once"))
        return tuple(item(part, (*where, index), problems) for index, part in enumerate(value))

    return decode


def _either(by_kind: Mapping[type, Decoder]) -> Decoder:
    """A decoder for a union. The value's own type (string, list or mapping) selects the member that decodes it."""
    names: dict[type, str] = {str: "a string", list: "a list", dict: "a mapping"}

    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        chosen = by_kind.get(type(value))
        if chosen is None:
            wanted = " or ".join(names[kind] for kind in by_kind)
            problems.append(Problem(where, f"expected {wanted}, not {quote_value(value)}"))
            return None
        return chosen(value, where, problems)

    return decode


def _kind(hint: Any) -> type:
    """The type of plain data by which a member of a union is recognised."""
    if is_dataclass(hint):
        return dict
    return list if get_origin(hint) is tuple else str


def _object(cls: Any) -> Decoder:
    """A decoder that builds the dataclass `cls` from a mapping, and reports unknown and missing fields."""
    fields = {field.key: (field.name, decoder(field.type)) for field in fields_of(cls)}
    required = [field for field in fields_of(cls) if field.required]

    def decode(value: object, where: Where, problems: list[Problem]) -> Any:
        if not isinstance(value, Mapping):
            problems.append(Problem(where, f"expected a mapping, not {quote_value(value)}"))
            return None
        arguments = {}
        for key, part in value.items():
            if key in fields:
                name, decode_part = fields[key]
                arguments[name] = decode_part(part, (*where, key), problems)
            else:
                problems.append(
                    Problem((*where, key), f"unknown field {quote_value(key)}", _meant(key, fields), in_key=True)
                )
        missing = [field.key for field in required if field.name not in arguments]
        if missing:
            problems.append(
                Problem(where, f"missing required {'field' if len(missing) == 1 else 'fields'}: {', '.join(missing)}")
            )
            return None
        return cls(**arguments)

    return decode


def _meant(key: str, known: Collection[str]) -> str:
    """Suggest the nearest field, whatever the case and the separators. If none is near, list them all."""
    by_letters = {name.lower(): name for name in known}
    close = get_close_matches(re.sub("[-_ ]", "", key.lower()), by_letters, n=1, cutoff=0.7)
    return f"did you mean {by_letters[close[0]]}?" if close else f"known: {', '.join(known) or 'none'}"


def _mapping(value: object, where: Where, problems: list[Problem]) -> Mapping[str, Any]:
    """Keep a mapping as plain data, such as a step's `with:`, which the decoder of the step's class reads."""
    if not isinstance(value, Mapping):
        problems.append(Problem(where, f"expected a mapping, not {quote_value(value)}"))
        return {}
    return value


def encode(value: Any) -> Any:
    """Convert to plain data. Fields keep their order, and those with their default are left out."""
    if isinstance(value, (str, int)):
        return value
    if isinstance(value, Version):
        return str(value)
    if hasattr(value, "to_plain"):
        return value.to_plain()
    if is_dataclass(value) and not isinstance(value, type):
        parts = ((field, getattr(value, field.name)) for field in fields_of(type(value)))
        return {field.key: encode(part) for field, part in parts if field.required or part != field.default}
    if isinstance(value, tuple):
        return [encode(part) for part in value]
    return value


@dataclass(frozen=True, slots=True)
class Field:
    """A field of a dataclass, as it appears in a document."""

    name: str
    key: str
    """camelCase, without a trailing underscore"""
    type: Any
    """without None: a field that is None is left out"""
    required: bool
    default: Any
    """MISSING when there is none"""


def camel(name: str) -> str:
    """`timeout_seconds` → `timeoutSeconds`, `from_` → `from`."""
    head, *rest = name.rstrip("_").split("_")
    return head + "".join(part.capitalize() for part in rest)


@cache
def fields_of(cls: type) -> tuple[Field, ...]:
    """Fields in the order of the class. Those with one possible value (apiVersion, kind) are always written."""
    hints = get_type_hints(cls, include_extras=True)
    fields = []
    for field in (field for field in dataclasses.fields(cls) if "comment" not in field.metadata):
        default = field.default if field.default_factory is MISSING else field.default_factory()
        hint = _expanded(_without_none(hints[field.name]))
        required = default is MISSING or _is_constant(hint)
        fields.append(Field(field.name, camel(field.name), hint, required, default))
    return tuple(fields)


def members(hint: Any) -> tuple[Any, ...]:
    """Members of a union. Empty for any other type."""
    return get_args(hint) if get_origin(hint) is Union else ()


def _expanded(hint: Any) -> Any:
    """The type that a generic alias such as `Some[str]` stands for."""
    alias = get_origin(hint)
    return alias.__value__[get_args(hint)] if isinstance(alias, TypeAliasType) else hint


def _without_none(hint: Any) -> Any:
    some = tuple(member for member in members(hint) if member is not NoneType)
    if not some:
        return hint
    return Union[some] if len(some) > 1 else some[0]  # noqa: UP007 - the members are known at run time only


def _is_constant(hint: Any) -> bool:
    marks = get_args(hint)[1:] if get_origin(hint) is Annotated else ()
    return any(isinstance(mark, OneOf) and len(mark.values) == 1 for mark in marks)
