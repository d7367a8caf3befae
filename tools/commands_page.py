"""Generates docs/reference/commands.md from the help of the commands."""

import subprocess
import sys
from pathlib import Path

import typer

from kubectl_upgrade.cli.app import COMMANDS, PROG, command

PUBLISHED = Path(__file__).parents[1] / "docs/reference/commands.md"
_HEAD = """\
# Commands

`make docs` generates this page from the code. `kubectl upgrade-cp COMMAND --help` prints the same for one command, and
[`options`](#options) has the flags that most commands share. See also the [exit codes](output.md#exit-codes).

`-o` names a *file* for the commands that write a plan, `plan` and `rollback`. For all others, it names a *format*.

| Command | What it does |
|---|---|
"""
_WIDTH = 100


def page() -> str:
    """The text of the page."""
    rows = "".join(f"| [{name}](#{name}) | {summary} |\n" for name, summary in COMMANDS.items())
    return _HEAD + rows + "".join(f"\n## {name}\n\n```text\n{_help(name)}\n```\n" for name in COMMANDS)


def _help(name: str) -> str:
    """The width is fixed, so that the page does not depend on the terminal."""
    if name == "options":
        return _hidden_flags()
    context = typer.Context(command(name), info_name=f"{PROG} {name}", terminal_width=_WIDTH, help_option_names=[])
    return context.get_help()


def _hidden_flags() -> str:
    """`options` takes its width from COLUMNS or the terminal, so it runs in a process of its own."""
    program = Path(sys.executable).with_name("kubectl-upgrade_cp")
    return subprocess.check_output([program, "options"], env={"COLUMNS": "80"}, text=True).rstrip()  # noqa: S603 - this plugin


if __name__ == "__main__":
    PUBLISHED.write_text(page())
