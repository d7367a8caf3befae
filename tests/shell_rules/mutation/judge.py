"""Runs tests against a mutant, and decides whether they have noticed it."""

import io
import multiprocessing
import os
import tempfile
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stdout
from pathlib import Path

import pytest

from tests.shell_rules.mutation.mutants import Mutant
from tests.shell_rules.sandbox import SandboxError

TESTS = Path(__file__).parents[1]
NOTICED, UNNOTICED, UNDECIDED = "noticed", "UNNOTICED", "UNDECIDED"


class ControlError(Exception):
    """Tests fail without a mutant."""


class _Run:
    """One run of pytest, and its plugin. The fixture `sandbox_bundle` finds it by its name."""

    def __init__(self, mutant: Mutant | None) -> None:
        self.__name__ = "shell-mutation"
        self.mutant = mutant
        self.passed = False
        self.failed_test = ""
        self.output = ""

    def apply(self, bundle: Path) -> None:
        if self.mutant:
            (bundle / self.mutant.script).write_bytes(self.mutant.content)

    def pytest_runtest_makereport(self, item, call):
        if call.excinfo and not call.excinfo.errisinstance((SandboxError, OSError)):
            self.failed_test = f"{item.path.name}::{item.name}"

    def execute(self, tests: str) -> _Run:
        # The other plugins and tests/conftest.py take longer to load than most mutants take to fail.
        os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
        with tempfile.TemporaryDirectory() as directory, redirect_stdout(io.StringIO()) as output:
            options = ["-xq", "--tb=line", "-pno:cacheprovider", f"--confcutdir={TESTS}", f"--basetemp={directory}/t"]
            self.passed = pytest.main([*options, f"{TESTS}/{tests}"], plugins=[self]) == pytest.ExitCode.OK
        self.output = output.getvalue()
        return self


def _run(tests: str, mutant: Mutant | None) -> _Run:
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as process:
        return process.submit(_Run(mutant).execute, tests).result()


def run_control(tests: str) -> None:
    control = _run(tests, None)
    if not control.passed:
        raise ControlError(f"{tests} fails without a mutant:\n{control.output}")


def judge(mutant: Mutant, tests: str) -> str:
    """A failure counts only if that test then passes without the mutant. A timeout of the sandbox never counts."""
    run = _run(tests, mutant)
    if run.passed:
        return UNNOTICED
    if not run.failed_test:
        return UNDECIDED
    run_control(run.failed_test)
    return NOTICED
