"""Builds Markdown in which untrusted text can add no links, no mentions, and no formatting except code."""

import html
import re
from collections.abc import Iterable, Iterator, Sequence

from kubectl_upgrade.text.formatting import escape_for_terminal

# shown as code: what is in backticks, and what GitHub would turn into a link. A `|` would end a table's cell
_CODE = re.compile(r"(?<!`)`([^`|]+)`(?!`)|((?:(?:https?|ftp)://|www\.)(?:[^\s`|]*[^\s`|.,;:)])?)", re.IGNORECASE)
# characters with a meaning in GitHub's Markdown: anywhere, at the edge of a word, in a reference, or at the start
_SPECIAL = re.compile(r"[\\`*\[\]<#|~$]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)|^[-+>=]")
_LIST_NUMBER = re.compile(r"^(\d+)(?=[.)]( |$))")
# a word joiner after it keeps `@name` and `org/repo#1` from being a mention, and an email address from being a link
_MENTIONS = re.compile(r"(@(?=\S)|#(?=\w))")


def escape_markdown(text: str) -> str:
    """Escape a text for a paragraph or a table's cell."""
    line, escaped, position = " ".join(escape_for_terminal(text).split()), "", 0
    for code in _CODE.finditer(line):
        escaped += f"{_escape_prose(line[position : code.start()])}`{code[1] or code[2]}`"
        position = code.end()
    return _LIST_NUMBER.sub(r"\1\\", escaped + _escape_prose(line[position:]))


def _escape_prose(text: str) -> str:
    return _SPECIAL.sub(r"\\\g<0>", _without_mentions(text))


def _without_mentions(text: str) -> str:
    return _MENTIONS.sub("\\1\u2060", text.replace(" -> ", " → "))


def block(text: str, language: str = "text") -> str:
    """Put a text into a code block that it cannot close."""
    longest = max((len(ticks) for ticks in re.findall(r"`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}{language}\n{escape_for_terminal(text)}\n{fence}"


def table(names: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    """A table whose cells are escaped."""
    yield f"| {' | '.join(names)} |"
    yield f"|{' --- |' * len(names)}"
    for row in rows:
        yield f"| {' | '.join(map(escape_markdown, row))} |"


def collapsible_block(summary: str, lines: Iterable[str]) -> str:
    """A block that shows only its summary until it is opened. `lines` are Markdown; `summary` is any text."""
    text = html.escape(_without_mentions(" ".join(escape_for_terminal(summary).split())), quote=False)
    return "\n".join([f"<details><summary>{text}</summary>\n", *lines, "</details>\n"])
