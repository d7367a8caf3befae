"""Loads YAML that was written for other tools: kubeconfigs, ConfigMaps and files on nodes.

Such YAML may use the whole language, so each document is measured before it is built. A few lines of aliases can expand
to more than fits in memory, and deep nesting overflows the stack of whatever walks the result. Errors never quote the
text, which may hold secrets. This tool's own formats are read by `documents/yaml.py`.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf
from typing import Any

import yaml

from kubectl_upgrade.documents.yaml import DocumentError, paste_hint, yaml_text
from kubectl_upgrade.text.parse_errors import ParseError

# enough for a kubeconfig with 5,000 clusters; a value takes hundreds of bytes in memory
_MAX_VALUES = 200_000
_MAX_DEPTH = 100
_MAX_ALIASED = 2**20


class _Loader(yaml.CSafeLoader):
    """Reads dates and `=` as text, as Kubernetes does: a context may be named `2026-01-01`."""

    yaml_implicit_resolvers = {  # noqa: RUF012 - as in the base class
        first: [(tag, form) for tag, form in resolvers if not tag.endswith((":timestamp", ":value"))]
        for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
    }


def all_documents(content: str | bytes, max_aliased: int = _MAX_ALIASED) -> Iterator[Any]:
    """Load the documents of YAML or JSON one at a time. Raises ParseError for one that is invalid or exceeds a limit.

    `max_aliased` is the number of characters that all aliases together may stand for; 0 refuses any alias.
    """
    try:
        text = content if isinstance(content, str) else yaml_text(content)
        documents, size = yaml.load_all(text, _Loader), _Size(max_aliased)
        for event in yaml.parse(text, _Loader):
            size.add(event)
            if isinstance(event, yaml.DocumentEndEvent):
                yield next(documents)
    except ParseError:
        raise
    except DocumentError as error:
        raise ParseError(f"line {error.position[0]}: {error.message}; {error.fix}") from error
    except yaml.MarkedYAMLError as error:
        raise ParseError(_syntax_error(error, text)) from error
    except yaml.YAMLError as error:
        raise ParseError("it contains characters that YAML does not allow") from error
    except (ValueError, LookupError, AttributeError) as error:
        raise ParseError("a value does not fit its YAML type") from error


def first_document(content: str | bytes, max_aliased: int = _MAX_ALIASED) -> Any:
    """Load the first document and ignore the others, as Kubernetes does in its files. None if there is none."""
    return next(all_documents(content, max_aliased), None)


def only_document(content: str | bytes, max_aliased: int = _MAX_ALIASED) -> Any:
    """Like `first_document`, but raises ParseError if a second one follows."""
    documents = all_documents(content, max_aliased)
    first = next(documents, None)
    for _ in documents:
        raise ParseError("it contains more than one YAML document")
    return first


def _syntax_error(error: yaml.MarkedYAMLError, text: str) -> str:
    # only the constructor's messages quote the text
    reason = "unsupported tag or key" if isinstance(error, yaml.constructor.ConstructorError) else str(error.problem)
    mark = error.problem_mark
    if mark is None:
        return reason
    line = "".join(text.split("\n")[mark.line : mark.line + 1])
    hint = "indent with spaces, not tabs" if line.lstrip(" ").startswith("\t") else paste_hint(text)
    return f"line {mark.line + 1}, column {mark.column + 1}: {reason}" + (f"; {hint}" if hint else "")


@dataclass(slots=True)
class _Size:
    """Adds up the parser's events. An alias counts as everything that it stands for."""

    max_aliased: int
    values: float = 0
    characters: float = 0
    aliased: float = 0
    anchored: dict[str | None, tuple[float, float]] = field(default_factory=dict)
    """the values and characters of each anchor"""
    unclosed: list[tuple[str | None, float, float]] = field(default_factory=list)
    """the anchor of each open collection, and the totals at its start"""

    def add(self, event: yaml.Event) -> None:
        """Raises ParseError as soon as a limit is exceeded."""
        values: float = 0
        characters: float = 0
        if isinstance(event, yaml.ScalarEvent):
            values, characters = self.anchored[event.anchor] = 1, len(event.value) + 1
        elif isinstance(event, yaml.AliasEvent):
            values, characters = self.anchored.get(event.anchor, (1, 1))
            self.aliased += characters
        elif isinstance(event, yaml.CollectionStartEvent):
            self.anchored[event.anchor] = inf, inf  # an alias inside its own anchor never ends
            self.unclosed.append((event.anchor, self.values, self.characters))
            values = characters = 1
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, values_before, characters_before = self.unclosed.pop()
            self.anchored[anchor] = self.values - values_before, self.characters - characters_before
        self.values += values
        self.characters += characters
        self._check()

    def _check(self) -> None:
        if self.aliased and not self.max_aliased:
            raise ParseError("it has a YAML alias; write the value out in full")
        if self.aliased > self.max_aliased:
            raise ParseError(f"its YAML aliases are recursive, or expand to more than {self.max_aliased // 2**20} MiB")
        if self.values > _MAX_VALUES:
            raise ParseError(f"it has more than {_MAX_VALUES} values")
        if len(self.unclosed) > _MAX_DEPTH:
            raise ParseError(f"it has more than {_MAX_DEPTH} levels of nesting")
