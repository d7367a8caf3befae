"""The output of `apply` without a terminal: it is short, never silent for long, and says what a wait has seen last."""

import asyncio
import io
from contextlib import redirect_stderr, suppress
from itertools import pairwise

import pytest

from kubectl_upgrade.cli.applying.perform import perform
from kubectl_upgrade.cli.terminal.progress import show_progress
from kubectl_upgrade.cli.terminal.signals import WaitPrinter
from kubectl_upgrade.cli.terminal.summary import print_summary
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world.pending import Wait
from tests.support.operator import Operator
from tests.support.output import lines_with

FROM, TO = "v1.36.3", "v1.37.3"
# seconds that are added to each phase, for steps about as long as the slowest ones in tests/data/traces
BUSY_MACHINE = {
    "apt-fetch-packages": 7,
    "pull-images": 17,
    "try-control-plane": 4,
    "forecast-drains": 20,
    "replace-etcd": 4,
    "replace-control-plane": 3,
    "kubeadm-apply": 4,
}


class Log(io.StringIO):
    """Not a terminal. It remembers when each line was written, by the event loop's clock."""

    def __init__(self):
        super().__init__()
        self.times = [asyncio.get_running_loop().time()]

    def write(self, text):
        self.times.append(asyncio.get_running_loop().time())
        return super().write(text)

    @property
    def longest_silence(self):
        return max(later - earlier for earlier, later in pairwise(self.times))


async def print_waits(waits_at):
    """As the command line does, but in simulated time. `waits_at` returns the pending requests at a time."""
    now = asyncio.get_running_loop().time
    printer = WaitPrinter(now(), on_terminal=False, is_run=True)
    while True:
        printer.look(waits_at(now()), now())
        await asyncio.sleep(0.2)


def slow_ssh(now):
    """Simulated calls are not tracked. On a busy machine, some real one is always a few seconds late."""
    return [Wait(f"gathering facts on w{now // 5:.0f}", now - 4, now - 4, now + 60, routine=True)]


async def log_of_apply(operator, plan, *, verbose=False):
    world, log = operator.world(), Log()
    waits = asyncio.create_task(print_waits(slow_ssh))
    with redirect_stderr(log), suppress(StepError):
        with show_progress(world.clock, plan, "auto", verbose=verbose) as watch:
            history = await perform(world, plan, ApplyOptions(who="ops", watch=watch, stop=Stop()), confirm=False)
        print_summary(plan, history)
    waits.cancel()
    return log


async def test_an_upgrade_of_four_nodes_is_short_and_never_silent():
    operator = Operator(sample(3, 1, FROM))
    plan = await operator.plan(TO, Options())
    operator.model.faults.delays.update(BUSY_MACHINE)
    log = await log_of_apply(operator, plan)
    text = log.getvalue()
    assert lines_with(text, "Upgraded 4 nodes")
    assert log.times[-1] - log.times[0] > 540
    # A real run also names its context, its forecast, and the disk space that it has freed.
    assert len(text.splitlines()) <= 80 - 10, text
    assert log.longest_silence <= 30
    # etcd gets a patch release first, so the control planes are changed twice
    assert [len(lines_with(text, node, "done after")) for node in ("cp1", "cp2", "cp3", "w1")] == [2, 2, 2, 1]
    assert not lines_with(text, "gathering facts")


@pytest.mark.slow
async def test_only_slow_and_failed_steps_have_a_line_unless_verbose():
    texts = []
    for verbose in (False, True):
        operator = Operator(sample(1, 1, FROM))
        plan = await operator.plan(TO)  # without the availability probe, nothing but the timer ends a silence
        operator.model.faults.delays["backup-etcd"] = 100
        operator.model.faults.add(Fault(kind="action-fails", action="try-control-plane"))
        log = await log_of_apply(operator, plan, verbose=verbose)
        assert log.longest_silence <= 30
        texts.append(log.getvalue())
    for text in texts:
        assert lines_with(text, "cp1", "backup-etcd", "running")
        assert lines_with(text, "cp1", "backup-etcd: done")
        assert lines_with(text, "cp1", "try-control-plane: failed")
    assert [len(lines_with(text, "try-kubelet: done")) for text in texts] == [0, 2]


@pytest.mark.slow
async def test_prepare_counts_its_nodes_and_forgets_a_failed_step():
    operator = Operator(sample(3, 1, FROM))
    plan, world, log = await operator.plan(TO), operator.world(), Log()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="apt-fetch-packages"))
    with redirect_stderr(log), show_progress(world.clock, plan, "auto") as watch:
        await Preparation(world=world, plan=plan, watch=watch, stop=Stop()).prepare()
    assert log.longest_silence <= 30
    assert lines_with(log.getvalue(), "of 4 nodes")
    assert "failed" in lines_with(log.getvalue(), "  w1 ")[-1]


REFUSED = "w1 is rebooting; last attempt: Connection refused"


@pytest.mark.parametrize(
    ("waits_at", "said"),
    [
        (slow_ssh, "gathering facts"),
        (lambda _: [Wait("uploading", 0, 0, None, routine=True)], "uploading"),
        (lambda _: [Wait("gathering facts", 0, 0, 900, routine=True), Wait(REFUSED, 0, 0, 900)], REFUSED),
    ],
    ids=["many-short-calls", "no-timeout", "a-failure-before-routine-work"],
)
async def test_pending_requests_end_a_silence_but_do_not_flood_the_log(waits_at, said):
    log = Log()
    with redirect_stderr(log), suppress(TimeoutError):
        await asyncio.wait_for(print_waits(waits_at), 300)
    lines = log.getvalue().splitlines()
    assert 10 <= len(lines) <= 15
    assert log.longest_silence <= 30
    assert lines_with(log.getvalue(), said) == lines
