"""`options`: list the flags that `--help` leaves out."""

from typing import Any

import typer

from kubectl_upgrade.cli import topics
from kubectl_upgrade.cli.app import command


def options() -> None:
    """List the flags that `--help` leaves out. Every command that contacts a cluster accepts the connection flags."""
    context: Any = typer.Context(command("plan"))
    flags = [flag for flag in context.command.params if flag.param_type_name == "option"]
    hidden = [flag for flag in flags if flag.hidden and flag.rich_help_panel != topics.UNLISTED]
    for flag in hidden:
        flag.hidden = False  # typer prints no help for hidden flags
    formatter = context.make_formatter()
    topics.write_flags(hidden, context, formatter)
    typer.echo(formatter.getvalue(), nl=False)
