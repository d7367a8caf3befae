"""A cluster in the lab, and one upgrade of it that many tests examine."""

import asyncio
import os
import sys
from collections.abc import Iterator

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster, save_logs
from tests.e2e.support.disturbed_upgrade import UpgradeRecord, upgrade
from tests.e2e.support.figures import PRINTED
from tests.lab import hold
from tests.lab.lab import Lab
from tests.lab.layouts import typical
from tests.support.async_tests import run_async_test


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run `async def test_...` in real time, as the cluster is real."""
    return run_async_test(pyfuncitem, asyncio.run)


def pytest_exception_interact(node, report):
    """Save the logs of a failed test's cluster, before its fixture deletes it.

    Also print the failure, because pytest does that only at the end, which can be half an hour later.
    """
    if report.when != "collect" and hold.VARIABLE in os.environ:
        sys.stdout.write(f"\n{report.longreprtext}\n")
        save_logs(node.nodeid.rpartition("/")[2])


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the measured figures at the end, where they are easy to find."""
    for line in PRINTED:
        terminalreporter.write_line(line)


@pytest.fixture(scope="session")
def lab() -> Iterator[Lab]:
    """A new typical cluster of 3 control planes and 3 workers. It gets its workloads just before the upgrade,
    because their findings change from minute to minute, and the tests of `check` compare all findings.
    """
    with new_cluster(
        "a typical cluster", 3, 3, source=OWN_SOURCES, layout="typical", like_ubuntu=True, workloads=False
    ) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def record(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> UpgradeRecord:
    """The upgrade, which runs once for all tests."""
    typical.deploy_workloads(lab.place, lab.api)
    lab.wait_settled()
    return upgrade(lab, tmp_path_factory.mktemp("upgrade"))
