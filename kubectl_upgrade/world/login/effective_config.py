"""Asks ssh which settings apply to a host. It connects to nothing."""

import subprocess
from collections.abc import Sequence

_TIMEOUT_SECONDS = 30


def effective_config(arguments: Sequence[str], host: str) -> dict[str, str]:
    """The output of `ssh -G`, by lowercase keyword. It is empty if ssh fails; the next connection reports why."""
    try:
        printed = subprocess.run(  # noqa: S603 - no shell, and the host is allow-listed
            ["ssh", "-G", *arguments, "--", host],  # noqa: S607 - the user's own ssh
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_TIMEOUT_SECONDS,
            check=True,
        ).stdout.decode(errors="replace")
    except OSError, subprocess.SubprocessError:
        return {}
    return {keyword: value for keyword, _, value in (line.partition(" ") for line in printed.splitlines())}
