"""Runs the command of one item."""
# ruff: noqa: S603, T201 - runs tests, and reports its progress

import math
import os
import shlex
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from xml.etree import ElementTree as ET

from tools.proof.results import Outcome

TEARDOWN_SECONDS = 300


class Process:
    """A command that writes its output to a log file, and is interrupted after `seconds`."""

    def __init__(self, words: list[str], log: Path, seconds: float) -> None:
        self.log = log
        self.killed = False
        self._report = log.with_suffix(".xml").absolute()
        self._interrupt_at = time.monotonic() + seconds
        self._kill_at = math.inf
        # Inherited settings could select only some of the tests, or other builds of Kubernetes.
        environment = os.environ | {"PYTEST_ADDOPTS": shlex.quote(f"--junit-xml={self._report}")}
        environment.pop("LAB_SOURCE", None)
        with log.open("x") as output:
            self._process = subprocess.Popen(
                words, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
            )

    def poll(self) -> Outcome | None:
        """None while it runs. It counts as skipped if pytest has skipped all of its tests."""
        if self._process.poll() is None:
            if time.monotonic() >= self._kill_at:
                self.kill()
            elif time.monotonic() >= self._interrupt_at:
                self.interrupt()
            return None
        if self._kill_at < math.inf:
            self.kill()
            return "timed-out"
        if self._process.returncode != 0:
            return "failed"
        if self._report.exists() and len(self.skipped_tests()) == len(self._tests()):
            return "skipped"
        return "passed"

    def skipped_tests(self) -> list[str]:
        """The reason of each test that pytest has skipped."""
        return [skip.get("message", "") for test in self._tests() for skip in test.iter("skipped")]

    def _tests(self) -> list[ET.Element]:
        try:
            return list(ET.parse(self._report).iter("testcase"))  # noqa: S314 - written by pytest
        except FileNotFoundError, ET.ParseError:  # the command is not pytest, or was killed
            return []

    def interrupt(self) -> None:
        """Send SIGINT, but only once, because a second one would interrupt the teardown."""
        if self._kill_at == math.inf and self._process.poll() is None:
            self._kill_at = time.monotonic() + TEARDOWN_SECONDS
            os.killpg(self._process.pid, signal.SIGINT)
            print(f"== interrupting the test of {self.log}, which has {TEARDOWN_SECONDS} s to clean up", flush=True)

    def kill(self) -> None:
        """Kill the command and its process group."""
        self.killed |= self._process.poll() is None
        with suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
