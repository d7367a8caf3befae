"""`options`: list the flags that `--help` leaves out."""

from typing import Any

import typer

from kubectl_upgrade.cli.app import command
from kubectl_upgrade.cli.help_topics import LISTED_BY_OPTIONS, write_flags


def options() -> None:
    """List the flags that `--help` leaves out. Every command that contacts a cluster accepts the connection flags."""
    context: Any = typer.Context(command("plan"))
    listed = [flag for flag in context.command.params if flag.rich_help_panel in LISTED_BY_OPTIONS]
    for flag in listed:
        flag.hidden = False  # typer prints no help for hidden flags
    formatter = context.make_formatter()
    write_flags(listed, context, formatter)
    typer.echo(formatter.getvalue(), nl=False)
