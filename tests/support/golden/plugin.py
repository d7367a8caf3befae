"""The pytest plugin for golden files: `--update-golden`, and a failure for entries whose test is gone."""

from inspect import isfunction, unwrap
from types import CodeType

import pytest

from tests.support import golden
from tests.support.golden import store
from tests.support.golden.comparison import Comparison


def pytest_addoption(parser):
    parser.addoption("--update-golden", action="store_true", help="run the tests that have golden files; update these")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    __tracebackhide__ = True
    with Comparison(item.path, item.name, item.config.option.update_golden, _update_command(item)).running():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    """A module's report has all of its tests, including those that this run will deselect."""
    report = yield
    if isinstance(collector, pytest.Module) and report.passed:
        stale = store.read(collector.path).keys() - {item.name for item in report.result}
        if stale:
            report.result.append(StaleEntries.from_parent(collector, name="stale_golden_entries", tests=sorted(stale)))
    return report


def pytest_collection_modifyitems(config, items):
    if config.option.update_golden:
        items[:] = [item for item in items if _has_golden_entries(item)]


class StaleEntries(pytest.Item):
    """Entries of tests that were renamed or deleted."""

    def __init__(self, *, tests, **arguments):
        super().__init__(**arguments)
        self.tests = tests

    def runtest(self):
        if not self.config.option.update_golden:
            message = f"{store.path_of(self.path)} has entries without a test: {', '.join(self.tests)}"
            pytest.fail(f"{message}\nTo delete them: {_update_command(self)}", pytrace=False)
        store.update(self.path, {test: [] for test in self.tests})


def _update_command(item):
    return f"make golden TESTS={item.nodeid.partition('::')[0]}"


def _has_golden_entries(item):
    if not isinstance(item, pytest.Function):
        return isinstance(item, StaleEntries)
    return _uses_golden(item.function, set()) or item.name in store.read(item.path)


def _uses_golden(function, seen):
    """Whether the function refers to the `golden` package, directly or through helper functions in tests/."""
    function = unwrap(function)
    if not isfunction(function) or function in seen or not function.__module__.startswith(("tests.", "test_")):
        return False
    seen.add(function)
    used = [function.__globals__.get(name) for name in _names(function.__code__)]
    return any(value is golden or (isfunction(value) and _uses_golden(value, seen)) for value in used)


def _names(code):
    return set(code.co_names).union(*(_names(inner) for inner in code.co_consts if isinstance(inner, CodeType)))
