"""Generates JSON Schema (2020-12) from dataclasses, with the docstrings of classes and fields as descriptions."""

import ast
import inspect
import sys
from dataclasses import dataclass, field, is_dataclass
from functools import cache
from itertools import pairwise
from typing import Annotated, Any, Literal, get_args, get_origin

from kubectl_upgrade.documents.codec import Field, encode, fields_of, members
from kubectl_upgrade.model.plan.types import VERSION, OneOf, Pattern, Range, Size
from kubectl_upgrade.model.versions import Version

type Schema = dict[str, Any]


@dataclass(slots=True)
class Definitions:
    """Schemas of dataclasses, by the names of the classes."""

    known: dict[str, Schema] = field(default_factory=dict)

    def of(self, hint: Any) -> Schema:
        if hint is Version:
            return _pattern(VERSION)
        if hint is bool:
            return {"type": "boolean"}
        if is_dataclass(hint):
            return self.reference(hint)
        if members(hint):
            return {"anyOf": [self.of(member) for member in members(hint)]}
        return self.generic(get_origin(hint), get_args(hint))

    def generic(self, origin: Any, arguments: tuple[Any, ...]) -> Schema:
        if origin is Literal:
            return {"enum": list(arguments)}
        if origin is tuple:
            return self.list_of(arguments[0], Size(0, 10_000))
        if origin is dict:
            return {"type": "object"}
        if origin is Annotated:
            return self.annotated(*arguments)
        raise TypeError(f"the schema has no form for {origin}")

    def annotated(self, base: Any, mark: object) -> Schema:
        if isinstance(mark, Pattern):
            return _pattern(mark)
        if isinstance(mark, OneOf):
            return {"enum": list(mark.values)}
        if isinstance(mark, Range):
            return {"type": "integer", "minimum": mark.low, "maximum": mark.high}
        if isinstance(mark, Size):
            return self.list_of(get_args(base)[0], mark)
        raise TypeError(f"the schema has no rule {mark}")

    def list_of(self, item: Any, size: Size) -> Schema:
        bounds = {"minItems": size.low} if size.low else {}
        # objects in a list need different names, which a schema cannot express
        unique = {} if is_dataclass(item) else {"uniqueItems": True}
        return {"type": "array", **bounds, "maxItems": size.high, **unique, "items": self.of(item)}

    def reference(self, cls: Any) -> Schema:
        if cls.__name__ not in self.known:
            self.known[cls.__name__] = {}
            self.known[cls.__name__] = self.object_of(cls)
        return {"$ref": f"#/$defs/{cls.__name__}"}

    def object_of(self, cls: Any) -> Schema:
        described = descriptions_of(cls)
        properties = {part.key: self.property_of(part, described) for part in fields_of(cls)}
        required = [part.key for part in fields_of(cls) if part.required]
        return {
            "type": "object",
            "description": inspect.cleandoc(cls.__doc__ or ""),
            "properties": properties,
            **({"required": required} if required else {}),
            "additionalProperties": False,
        }

    def property_of(self, part: Field, described: dict[str, str]) -> Schema:
        made = self.of(part.type)
        if part.name in described:
            made = {**made, "description": described[part.name]}
        if not part.required and part.default is not None:
            made = {**made, "default": encode(part.default)}
        return made


def _pattern(pattern: Pattern) -> Schema:
    described = {"description": pattern.what} if pattern.what else {}
    text = {"type": "string", "pattern": f"^(?:{pattern.regex})$"}
    if pattern.numbers is None:
        return text | described
    number = {"type": "integer", "minimum": pattern.numbers.low, "maximum": pattern.numbers.high}
    return {"anyOf": [text, number], **described}


def descriptions_of(cls: type) -> dict[str, str]:
    """Map names of fields, also inherited ones, to their docstrings. Empty if the source code is not available."""
    classes = [base for base in reversed(cls.__mro__) if is_dataclass(base)]
    return {name: text for base in classes for name, text in _own_descriptions(base).items()}


@cache
def _classes_in(module: str) -> dict[str, ast.ClassDef]:
    """The top-level classes by name. inspect.getsource would parse the whole module again for each class."""
    try:
        source = inspect.getsource(sys.modules[module])
    except OSError:
        return {}
    return {node.name: node for node in ast.parse(source).body if isinstance(node, ast.ClassDef)}


def _own_descriptions(cls: type) -> dict[str, str]:
    definition = _classes_in(cls.__module__).get(cls.__qualname__)
    if definition is None:
        return {}
    return {
        before.target.id: inspect.cleandoc(after.value.value)
        for before, after in pairwise(definition.body)
        if isinstance(before, ast.AnnAssign)
        and isinstance(before.target, ast.Name)
        and isinstance(after, ast.Expr)
        and isinstance(after.value, ast.Constant)
        and isinstance(after.value.value, str)
    }
