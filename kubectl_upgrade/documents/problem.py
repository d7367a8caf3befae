"""Problems in a document, and how messages show their locations."""

import json
import re
from dataclasses import dataclass

# keys and indexes from the root of the document: ("hops", 0, "stages", 2)
type Where = tuple[str | int, ...]

_SHOWN = 60
_KEY = re.compile(r"[A-Za-z][A-Za-z0-9-]*")


@dataclass(frozen=True, slots=True)
class Problem:
    """One problem in a document, its location in the file, and how to fix it."""

    where: Where
    message: str
    fix: str = ""
    in_key: bool = False
    """the key is wrong, not its value"""

    def told(self, root: str) -> str:
        """The location, the message and the fix. `root` is the name of the whole document."""
        return f"{format_location(self.where) or root}: {self.message}{f' ({self.fix})' if self.fix else ''}"


def format_location(where: Where) -> str:
    """Format a location as `hops[0].stages[2].steps`. Unusual keys are quoted, as they might manipulate a terminal."""
    parts = [
        f"[{part}]" if isinstance(part, int) else f".{part if _KEY.fullmatch(part) else quote_value(part)}"
        for part in where
    ]
    return "".join(parts).removeprefix(".")


def quote_value(value: object) -> str:
    """Write a value for a message. It is quoted, shortened and ASCII only, so that it cannot manipulate a terminal."""
    if isinstance(value, dict | list | tuple):
        return "a mapping" if isinstance(value, dict) else "a list"
    text = json.dumps(value) if isinstance(value, str | int | float | None) else type(value).__name__
    return text if len(text) <= _SHOWN else f"{text[:_SHOWN]}…"
