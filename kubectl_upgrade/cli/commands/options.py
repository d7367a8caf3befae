"""`options`: list the flags that `--help` leaves out."""

from typing import Any

import typer

from kubectl_upgrade.cli import help_topics
from kubectl_upgrade.cli.app import command


def options() -> None:
    """List the flags that `--help` leaves out. Every command that contacts a cluster accepts the connection flags."""
    context: Any = typer.Context(command("plan"))
    flags = [flag for flag in context.command.params if flag.param_type_name == "option"]
    listed = [
        flag for flag in flags if flag.rich_help_panel in {help_topics.CONNECTION, help_topics.NODES, help_topics.RARE}
    ]
    for flag in listed:
        flag.hidden = False  # typer prints no help for hidden flags
    formatter = context.make_formatter()
    help_topics.write_flags(listed, context, formatter)
    typer.echo(formatter.getvalue(), nl=False)
