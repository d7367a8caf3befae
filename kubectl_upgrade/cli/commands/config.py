"""`config`: print the user's settings, and where each one comes from."""

import sys
from typing import Annotated, Literal

import typer

from kubectl_upgrade.cli.settings import SETTINGS, Settings, config_path
from kubectl_upgrade.cli.terminal.output import OutputFlag, write_data
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_message

_COLUMNS = 80


Action = Literal["show", "path"]


def config(
    action: Annotated[
        Action, typer.Argument(metavar="ACTION", help="Show the settings, or the path of their file.")
    ] = "show",
    *,
    output: OutputFlag = "text",
) -> None:
    """Print your settings and where each one comes from. Does not contact the cluster.

    A flag overrides an environment variable, which overrides the file. The file is YAML: `ssh: {user: ops}`.
    """
    path = config_path()
    if action == "path":
        sys.stdout.write(f"{path}\n")
        return
    settings = Settings(path)
    rows = []
    for key, setting in SETTINGS.items():
        chosen = settings.chosen(key)
        rows.append((key, chosen.text or "-", chosen.source, setting.what))
    if output != "text":
        write_data([dict(zip(("setting", "value", "from", "what"), row, strict=True)) for row in rows], output)
        return
    for key, value, source, meaning in rows:
        entry = f"{key}: {value} ({source})\n    {meaning}"
        typer.echo(wrap_message(entry, columns_of(sys.stdout) or _COLUMNS))
