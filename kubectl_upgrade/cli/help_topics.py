"""The layout of `--help`: flags are grouped by topic, and rarely needed ones are only listed by `options`."""

import re
from collections.abc import Iterable
from enum import StrEnum
from inspect import cleandoc
from textwrap import fill
from typing import Any

import typer


class Topic(StrEnum):
    """The sections of `--help` and of `options`, in their order. Flags without a topic are listed under OTHER."""

    ARGUMENTS = "Arguments"
    VERSION = "Target version"
    WORKERS = "Workers"
    DRAINS = "Drains"
    MAINTENANCE = "Maintenance"
    REPAIR = "Repair"
    WAIVERS = "Waivers"
    OTHER = "Options"
    CONNECTION = "Connection to the API server"
    NODES = "Access to the nodes"
    RARE = "Rarely needed flags of plan"
    UNLISTED = "Unlisted"
    """flags that have no effect or are always refused: no help lists them, and the shell does not complete them"""

    def flag(self, *names: str, **settings: Any) -> Any:
        """A `typer.Option` in this section. The topic decides whether `--help` hides it, unless `hidden` is given."""
        settings.setdefault("hidden", self in {*LISTED_BY_OPTIONS, Topic.UNLISTED})
        return typer.Option(*names, rich_help_panel=self, **settings)


LISTED_BY_OPTIONS = (Topic.CONNECTION, Topic.NODES, Topic.RARE)
# the type that typer prints after a flag without a metavar, such as ` <str>`; it is removed
_PYTHON_TYPE = re.compile(r" <(str|path|list\[\w+\])>$")
# typer's notation, as in `[default: 0; 0<=x<=10000]`. The error for a value outside of it names the limits.
_RANGE = re.compile(r"; [\d.<=]*x[<>=][\d.=]+(?=\]$)|  \[[\d.<=]*x[<>=][\d.=]+\]$")
_FLAG_COLUMN = 30


def write_text(text: str | None, formatter: Any) -> None:
    """Write the description or the epilog of a command."""
    if text:
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(_wrapped(cleandoc(text), formatter.width - formatter.current_indent))


def write_flags(parameters: Iterable[Any], context: Any, formatter: Any) -> None:
    """Write one section for each topic. Hidden parameters are omitted."""
    sections: dict[str, dict[str, str]] = {topic: {} for topic in Topic}
    for parameter in parameters:
        if record := parameter.get_help_record(context):
            topic = (
                Topic.ARGUMENTS if parameter.param_type_name == "argument" else parameter.rich_help_panel or Topic.OTHER
            )
            sections[topic][_PYTHON_TYPE.sub("", record[0])] = _RANGE.sub("", record[1])
    for topic, rows in sections.items():
        if rows:
            with formatter.section(topic):
                width = formatter.width - formatter.current_indent - min(max(map(len, rows)), _FLAG_COLUMN) - 2
                formatter.write_dl([(flag, _wrapped(text, width)) for flag, text in rows.items()], _FLAG_COLUMN)


def _wrapped(text: str, width: int) -> str:
    """Wrap the paragraphs of a text, without breaking flags at their hyphens as typer would.

    Each paragraph then begins with a backspace, which tells typer to leave it as it is.
    """
    return "\n\n".join(
        paragraph if paragraph.startswith("\b") else f"\b\n{fill(paragraph, width, break_on_hyphens=False)}"
        for paragraph in text.split("\n\n")
    )
