"""Runs a command with its output in a log file, and reads kubeadm's durations from that output."""

import os
import re
import signal
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from tests.e2e.support.operator import without_settings
from tests.lab.errors import CommandError, LabError

LIMIT = 3600
TAIL_LINES = 20
LINE = re.compile(r"kubeadm-ran (\S+) ([\d:.]+)")


def run_logged(
    argv: Sequence[str | Path], log: Path, env: Mapping[str, str], *, out: Path | None = None, limit: float = LIMIT
) -> str:
    """Run a command and return its log. With `out`, stdout goes to that file. Raises CommandError on failure."""
    with log.open("w") as stderr, (out or log).open("a") as stdout:
        # Use a new session, so that its children can be killed too. Otherwise they could change the next cluster.
        program = subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL,
            stdout=stdout if out else stderr,
            stderr=stderr,
            env={**without_settings(), **env},
            start_new_session=True,
        )
        try:
            code = program.wait(limit)
        except subprocess.TimeoutExpired as late:
            raise CommandError(f"{argv[0]}: did not end within {limit:.0f} s; see {log}") from late
        finally:
            if program.returncode is None:
                os.killpg(program.pid, signal.SIGKILL)
                program.wait()
    output = log.read_text(errors="replace")
    if code:
        tail = "\n".join(output.splitlines()[-TAIL_LINES:])
        raise CommandError(f"{argv[0]}: exit {code}; see {log}\n{tail}")
    return output


def kubeadm_times(output: str, nodes: Iterable[str]) -> dict[str, float]:
    """Read the seconds of kubeadm on each node, from lines such as `kubeadm-ran NODE 123.4` or `… 0:02:03.4`."""
    found = {node: _seconds(text) for node, text in LINE.findall(output)}
    missing = sorted(set(nodes) - set(found))
    if missing:
        raise LabError(f"no kubeadm-ran line of {', '.join(missing)}")
    return found


def _seconds(text: str) -> float:
    seconds = 0.0
    for part in text.split(":"):
        seconds = 60 * seconds + float(part)
    return seconds
