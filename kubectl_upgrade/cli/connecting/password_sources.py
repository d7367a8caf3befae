"""Where the sudo password comes from: a file, the environment, or the terminal."""

import os
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.world.login.sudo_password import SudoPassword

VARIABLE = "UPGRADE_CP_SUDO_PASSWORD"


@cache
def take_from_environment() -> bytes:
    """Read the variable and remove it, so that ssh, hooks and credential plugins do not inherit it."""
    return os.fsencode(os.environ.pop(VARIABLE, ""))


@cache
def sudo_password(file: Path | None) -> SudoPassword:
    """The password of this command. The file is read only once, because it may be a pipe."""
    from kubectl_upgrade.cli.terminal.output import for_display
    from kubectl_upgrade.cli.terminal.password_prompt import open_terminal, read_password
    from kubectl_upgrade.world.login.sudo_password import SudoPassword

    if file:
        return SudoPassword(_only_line(_read(file), f"the sudo password file {file}"))
    if take_from_environment():
        return SudoPassword(_only_line(take_from_environment(), f"${VARIABLE}"))
    terminal = open_terminal()
    if terminal is None:
        return SudoPassword()
    prompt = "sudo password for {}, and for any other node that needs it: "
    return SudoPassword(ask=lambda node: read_password(terminal, for_display(prompt.format(node))))


def _read(file: Path) -> bytes:
    from kubectl_upgrade.documents.limits import read_limited

    try:
        return read_limited(file).decode("utf-8-sig").encode()
    except OSError as error:
        fix = "check the path in --sudo-password-file; `kubectl upgrade-cp config` shows where else it may be set"
        raise UsageError(f"reading the sudo password file {file}: {error.strerror}", fix) from error
    except UnicodeError:
        raise UsageError(f"the sudo password file {file} is not UTF-8", "save it as UTF-8") from None


def _only_line(data: bytes, source: str) -> bytes:
    """Return the only line of the data, or raise UsageError: sudo would count each further line as another attempt."""
    lines = data.strip(b"\r\n").splitlines()
    if len(lines) != 1:
        problem = f"has {len(lines)} lines" if lines else "is empty"
        raise UsageError(f"{source} {problem}", "it must contain only the password, on one line")
    return lines[0]
