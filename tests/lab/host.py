"""Runs commands on this machine. Errors contain the command, the exit code and the last lines of output."""

import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from os import environ
from pathlib import Path

from tests.lab.errors import CommandError

TAIL_LINES = 20
# By default the kernel gives each user 128. A node's systemd, kubelet and containerd need about 15, so nine nodes need
# more. A kubelet without one starts no static pods and only mentions it in its log.
INOTIFY = Path("/proc/sys/fs/inotify/max_user_instances")
INSTANCES = 1024


@dataclass(frozen=True)
class Done:
    """The result of a command."""

    argv: tuple[str, ...]
    code: int
    out: str
    err: str

    def check(self) -> Done:
        """Return the result if the exit code is zero, and raise an error otherwise."""
        if self.code:
            tail = "\n".join((self.out + self.err).splitlines()[-TAIL_LINES:])
            raise CommandError(f"{' '.join(self.argv)[:400]}: exit {self.code}\n{tail}")
        return self


def run(  # noqa: PLR0913 - the few things that a process has; each is a keyword
    argv: Sequence[str | Path],
    *,
    stdin: str = "",
    limit: float = 300,
    check: bool = True,
    env: Mapping[str, str] | None = None,
    cwd: Path | None = None,
) -> Done:
    """Run a command without a shell, and wait for it to exit."""
    words = tuple(str(word) for word in argv)
    try:
        ended = subprocess.run(
            words,
            input=stdin,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=limit,
            check=False,
            env={**environ, **(env or {})},
            cwd=cwd,
        )
    except subprocess.TimeoutExpired as late:
        raise CommandError(f"{' '.join(words)[:400]}: did not end within {limit:.0f} s") from late
    done = Done(words, ended.returncode, ended.stdout, ended.stderr)
    return done.check() if check else done


def allow_many_watchers() -> None:
    """Raise this machine's limit of inotify instances for large clusters. The change lasts until the next reboot."""
    if int(INOTIFY.read_text()) < INSTANCES:
        INOTIFY.write_text(f"{INSTANCES}\n")
