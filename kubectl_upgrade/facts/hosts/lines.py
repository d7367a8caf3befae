"""Parses the output of fact scripts. Each line is a key and its value, and keys may repeat."""

import re
from collections.abc import Callable
from functools import wraps

from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure
from kubectl_upgrade.world import FactOutput

# a file in base64, which may hold secrets
_ENCODED = re.compile(r"(?<= )(?!/)[A-Za-z0-9+/]{16,}=*")


class UnreadableError(ParseError):
    """A file on the node cannot be parsed. The message names the file, and is all that the operator needs."""


class Lines:
    """The values of each key, in the order of the output. Raises ValueError for a missing key."""

    def __init__(self, text: str) -> None:
        self._pairs = [line.partition(" ")[::2] for line in text.splitlines()]

    def all(self, key: str) -> tuple[str, ...]:
        return tuple(value.strip() for name, value in self._pairs if name == key)

    def first(self, key: str) -> str:
        """The first value of a key; empty if it is missing."""
        return next(iter(self.all(key)), "")

    def one(self, key: str) -> str:
        """The value of a key that must come exactly once."""
        values = self.all(key)
        if len(values) != 1:
            raise ParseError(f"expected one line {key!r}, found {len(values)}")
        return values[0]

    def one_of[T: str](self, key: str, *choices: T) -> T:
        """Like `one`, for a key that has one of these values."""
        value = self.one(key)
        if value not in choices:
            raise ParseError(f"{key} {value!r}")
        return value

    def pairs(self, key: str) -> dict[str, str]:
        """The first word of each value → the rest of it."""
        return dict(value.partition(" ")[::2] for value in self.all(key))

    def yes(self, key: str) -> bool:
        value = self.one(key)
        if value not in {"yes", "no"}:
            raise ParseError(f"{key} is {value!r}, neither yes nor no")
        return value == "yes"


def parser[T](build: Callable[[Lines], T]) -> Callable[[FactOutput], T | Unknown]:
    """Decorate the function that builds a fact from its script's lines, to take the script's whole output."""
    return wraps(build)(lambda output: read(output, build))


def read[T](output: FactOutput, build: Callable[[Lines], T]) -> T | Unknown:
    """Builds the fact from the output; Unknown with the reason if the script failed or its output is not understood."""
    if output.exit_code != 0:
        said = " ".join(output.text.split())
        return Unknown(said[-500:] or f"the script exited with code {output.exit_code}")
    try:
        return build(Lines(output.text))
    except UnreadableError as error:
        return Unknown(str(error))
    except (ValueError, KeyError, TypeError, IndexError, AttributeError, RecursionError) as error:
        printed = _ENCODED.sub("…", output.text)[:200]
        return Unknown(f"could not parse the script's output: {parse_failure(error)}; it printed {printed!r}")
