"""What commands print, and in which form: messages on stderr, and data on stdout for people or for programs."""

import json
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import Annotated, Literal

import typer

from kubectl_upgrade.cli.terminal.suggested import complete_commands, complete_in_data
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_message
from kubectl_upgrade.model.errors import StoppedError, UpgradeError
from kubectl_upgrade.text.formatting import escape_for_terminal
from kubectl_upgrade.text.redaction import redacted

_messages = [0]


def for_display(text: str) -> str:
    """A message as it is printed. It may quote nodes, the API and files, so secrets and control characters are removed.
    Commands in it get the flags that they need.
    """
    return escape_for_terminal(complete_commands(redacted(text)))


def notify(line: str = "") -> None:
    """Print a message to stderr; a closed stderr never ends a run."""
    _messages[0] += 1
    with suppress(OSError):
        print(wrap_message(for_display(line), columns_of(sys.stderr)), file=sys.stderr, flush=True)


def messages_printed() -> int:
    """How often `notify` has been called."""
    return _messages[0]


def notify_verbatim(line: str) -> None:
    """Like `notify`, for a redacted line of a file: it is not wrapped, and commands in it get no flags."""
    with suppress(OSError):
        print(escape_for_terminal(line), file=sys.stderr, flush=True)


def print_error(error: UpgradeError) -> None:
    """Print an error and its fix."""
    for line in error_lines(error):
        notify(line)


def error_lines(error: UpgradeError) -> Iterator[str]:
    """An error and its fix. A stop that the user or the plan asked for is not called an error."""
    if error.downtime:
        yield error.downtime
    yield str(error) if isinstance(error, StoppedError) else f"error: {error}"
    if error.fix:
        yield f"   -> {error.fix}"
    if error.apply_again:
        yield f"      apply again: {error.apply_again}"


# the output formats that most commands have
Output = Literal["text", "json", "yaml"]


OutputFlag = Annotated[Output, typer.Option("--output", "-o", help="Output format.")]


def as_text(data: object, form: str) -> str:
    """The data as `json` or `yaml`."""
    data = complete_in_data(data)
    if form == "json":
        return json.dumps(data, indent=2, ensure_ascii=False) + "\n"
    import yaml

    return yaml.safe_dump(data, sort_keys=False, allow_unicode=True, width=120)


def json_line(data: object) -> str:
    """The data as JSON on one line."""
    return json.dumps(complete_in_data(data))


def write_text(text: str) -> None:
    """Print lines for people to stdout. They may quote nodes, the API and files."""
    typer.echo(wrap_message(escape_for_terminal(text), columns_of(sys.stdout)))


def write_data(data: object, output: Output) -> None:
    """Print data to stdout as JSON or YAML."""
    sys.stdout.write(as_text(data, output))


ProgressForm = Literal["auto", "plain", "json"]


ProgressFlag = Annotated[
    ProgressForm,
    typer.Option("--progress", help="auto: live on a terminal, else plain; json: one event per line on stdout."),
]
