"""Where the user's settings and hooks are."""

import os
from functools import cache
from pathlib import Path

from platformdirs import user_config_path
from platformdirs.unix import Unix

from kubectl_upgrade.cli.terminal.output import notify


def in_config_directory(name: str, native: Path | None = None) -> Path:
    """The path of a file in $XDG_CONFIG_HOME/upgrade-cp or ~/.config/upgrade-cp.

    If `native`, the system's own directory, has the file, that one is used. It differs only on macOS.
    """
    documented = Unix("upgrade-cp").user_config_path / name
    other = (native or user_config_path("upgrade-cp")) / name
    if not os.access(other, os.F_OK):
        return documented
    if os.access(documented, os.F_OK) and not documented.samefile(other):
        _warn_once(f"warning: {documented} is ignored, because {other} exists; keep only one of them")
    return other


_warn_once = cache(notify)
