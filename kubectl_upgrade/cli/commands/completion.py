"""`completion`: install the file that kubectl runs to complete this plugin's commands."""

import os
import shutil
from pathlib import Path
from shlex import quote
from typing import Annotated, Literal

import typer

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import UsageError

_NAME = "kubectl_complete-upgrade_cp"
_SIGNATURE = "Written by `kubectl upgrade-cp completion install`."
_SCRIPT = f"""\
#!/bin/sh
# kubectl runs this to complete `kubectl upgrade-cp`. {_SIGNATURE}
exec kubectl-upgrade_cp __complete "$@"
"""


# For the name of a shell, other tools print a script; we explain that none is needed.
Action = Literal["install", "bash", "zsh", "fish", "powershell"]


def completion(
    action: Annotated[Action, typer.Argument(metavar="ACTION", help="install: write the file that kubectl looks for.")],
    *,
    directory: Annotated[
        Path | None,
        typer.Option("--to", metavar="DIR", help="A directory on PATH.  [default: this plugin's directory]"),
    ] = None,
) -> None:
    """Install Tab completion for `kubectl upgrade-cp`.

    It works wherever kubectl's own completion works: see `kubectl completion --help`.
    """
    if action != "install":
        raise UsageError(
            "this plugin has no completion script of its own, because it uses kubectl's completion",
            fix=f"run `kubectl upgrade-cp completion install`, and load `kubectl completion {action}`",
        )
    installed = shutil.which(_NAME)
    if installed and directory is None:
        notify(f"{installed} is already installed")
        return
    directory = (directory or _plugin_directory()).absolute()
    file = directory / _NAME
    try:
        if (file.is_symlink() or file.exists()) and not (file.is_file() and _SIGNATURE.encode() in file.read_bytes()):
            raise UsageError(
                f"{file} exists, and this command has not written it",
                fix=f"to replace it, run `rm {quote(str(file))}`, then this command again",
            )
        file.write_text(_SCRIPT)
        file.chmod(0o755)
    except OSError as error:
        raise UsageError(
            f"cannot write {file}: {error.strerror}", fix="choose another directory on PATH with --to DIR"
        ) from error
    notify(f"wrote {file}; try: kubectl upgrade-cp <TAB>")
    if str(directory) not in os.environ.get("PATH", "").split(os.pathsep):
        notify(f"warning: {directory} is not on PATH, so kubectl will not find it")


def _plugin_directory() -> Path:
    binary = shutil.which("kubectl-upgrade_cp")
    if binary is None:
        raise UsageError("kubectl-upgrade_cp is not on PATH", fix="choose a directory on PATH with --to DIR")
    return Path(binary).parent
