"""The pytest plugin that fails a test for faulty advice, and counts the commands in the terminal summary."""

import pytest

from tests.support.following import CURRENT, Advice
from tests.support.following.follower import follow

_CHECKED, _FOLLOWED = "suggested commands checked", "suggested commands followed"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    __tracebackhide__ = True
    CURRENT.append(Advice())
    try:
        result = yield
    finally:
        advice = CURRENT.pop()
    if advice.problems:
        pytest.fail("faulty advice:\n" + "\n".join(dict.fromkeys(advice.problems)), pytrace=False)
    followed = follow(*advice.last) if advice.last else 0
    if advice.checked:  # xdist sends these to the process that prints the summary
        item.user_properties += [(_CHECKED, advice.checked), (_FOLLOWED, followed)]
    return result


def pytest_terminal_summary(terminalreporter):
    counts = [dict(report.user_properties) for report in terminalreporter.getreports("passed")]
    checked, followed = (sum(count.get(name, 0) for count in counts) for name in (_CHECKED, _FOLLOWED))
    if checked:
        terminalreporter.write_line(f"suggested commands: {checked} checked, {followed} of them run in the simulation")
