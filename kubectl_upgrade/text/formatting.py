"""Text for users: formats lists, counts and durations, and makes text safe for a terminal."""

import operator
import re
from collections.abc import Sequence
from itertools import takewhile

_LONG_VALUE, _CONTEXT = 100, 40


def some_of(names: Sequence[str], most: int = 6) -> str:
    """List the first names, and count the others: `a, b and 3 more`."""
    more = len(names) - most
    return ", ".join(names[:most]) + (f" and {more} more" if more > 0 else "")


def several(number: int, what: str) -> str:
    """`1 worker`, `3 workers`."""
    return f"{number} {what}{'' if number == 1 else 's'}"


def natural_sort_key(name: str) -> tuple[tuple[int, int, str], ...]:
    """Sort key that puts w2 before w10."""
    return tuple((0, int(part), "") if part.isdigit() else (1, 0, part) for part in re.split(r"(\d+)", name))


def duration(seconds: float) -> str:
    """Write seconds as `4 s`, `7 min 29 s`, `2 h 5 min` or `3 d 4 h`."""
    whole = round(seconds)
    minutes, hours, days = whole // 60, whole // 3600, whole // 86400
    if days:
        parts = (days, "d"), (hours % 24, "h")
    elif hours:
        parts = (hours, "h"), (minutes % 60, "min")
    else:
        parts = (minutes, "min"), (whole % 60, "s")
    return " ".join(f"{number} {unit}" for number, unit in parts if number) or "0 s"


def shortened_change(old: str, new: str) -> tuple[str, str]:
    """Shorten two long values for display. Only what they have in common at the start and at the end is left out."""
    if max(len(old), len(new)) <= _LONG_VALUE:
        return old, new
    start = _common_length(old, new)
    end = _common_length(old[start:][::-1], new[start:][::-1])

    def shortened(text: str) -> str:
        first, last = max(start - _CONTEXT, 0), min(len(text) - end + _CONTEXT, len(text))
        return ("…" if first else "") + text[first:last] + ("…" if last < len(text) else "")

    return shortened(old), shortened(new)


def _common_length(one: str, other: str) -> int:
    """The number of characters with which both strings begin."""
    return sum(takewhile(bool, map(operator.eq, one, other, strict=False)))


# Characters that no plan may contain: control characters, and those that are invisible or reorder the visible text
# (Unicode TR 36). NEL, LS and PS are among them: YAML 1.1 takes them for line breaks, YAML 1.2 does not
HIDDEN = (
    r"\x00-\x1f\x7f-\x9f\xad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f"
    r"\u3164\ud800-\udfff\ufeff\uffa0\ufff9-\ufffb\ufffe\uffff"
)
# HIDDEN and the invisible letters from U+E0000 on, which can spell whole sentences. The JSON Schema uses HIDDEN alone:
# not every validator understands patterns with characters above U+FFFF
UNSEEN = HIDDEN + r"\U000e0000-\U000e0fff"

_UNSAFE_CHARACTER = re.compile(rf"[{UNSEEN}](?<!\n)")


def visible(text: str) -> str:
    """Make any text valid as `Text`: invisible characters become spaces, and it is cut at 1000 characters."""
    return re.sub(rf"[{UNSEEN}]+", " ", text)[:1000]


def escape_for_terminal(text: str) -> str:
    """Make any text safe for a terminal: control and invisible characters are escaped. Line breaks stay."""
    return _UNSAFE_CHARACTER.sub(lambda match: f"\\u{ord(match[0]):04x}", text.replace("\t", " "))
