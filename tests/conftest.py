"""Marks tests that need root and the repeated cases of a test, and runs `async def test_...`."""

import gc

import pytest
from hypothesis import HealthCheck, given, settings, strategies

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested
from kubectl_upgrade.simulation import loop
from tests.support.async_tests import run_async_test

pytest_plugins = [
    "pytester",
    "tests.support.following.plugin",
    "tests.support.golden.plugin",
    "tests.support.user_environment",
]

# Property tests try the same inputs in every run. `--hypothesis-profile default` looks for new ones.
settings.register_profile(
    "seeded",
    derandomize=True,
    database=None,
    deadline=None,
    max_examples=25,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("seeded")

# These fixtures use a private copy of this machine, a sandbox, an ssh server, or programs that the lab has built.
_FIXTURES_THAT_NEED_ROOT = {
    "overlays",
    "rpm_overlays",
    "local_node",
    "sshd",
    "ask",
    "kubectl",
    "offered",
    "sandbox_bundle",
}


@pytest.fixture(autouse=True)
def _no_flags_typed():
    """Each test begins like a new process: it knows no flags of an earlier command."""
    suggested.remember(Connection())


def pytest_configure():
    # With the default threshold, the garbage collector takes almost a tenth of the CPU time.
    gc.set_threshold(50_000)


def pytest_collection_finish():
    # Modules and collected tests stay until the end, so the garbage collector need not scan them again.
    # At its first test, Hypothesis asks the collector what refers to its generator. Frozen objects would not be found.
    given(strategies.none())(lambda _: None)()
    gc.collect()
    gc.freeze()


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if not _FIXTURES_THAT_NEED_ROOT.isdisjoint(getattr(item, "fixturenames", ())):
            item.add_marker(pytest.mark.root)
    _mark_repeated_cases(items)


def _mark_repeated_cases(items):
    """Of the cases of a `repeated` test that `make test` would run, keep the first."""
    kept = set()
    for item in items:
        markers = {marker.name for marker in item.iter_markers()}
        if "repeated" in markers and markers.isdisjoint({"slow", "root"}):
            test = item.nodeid.partition("[")[0]
            if test in kept:
                item.add_marker(pytest.mark.slow)
            kept.add(test)


def pytest_terminal_summary(terminalreporter, config):
    """Name the tests that `-m` left out, and the command that runs them."""
    for marker in config.getini("markers"):
        name, _, description = marker.partition(": ")
        if f"not {name}" in config.option.markexpr:
            terminalreporter.write_line(f"left out: {name}: {description}")


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Run `async def test_...` in simulated time, in which hours pass at once."""
    return run_async_test(pyfuncitem, loop.run)
