"""Questions and signals on a real terminal."""

import os
import pty
import select
import signal
import subprocess
import sys
import time

import pytest

from tests.support import golden

LIMIT = 120
# a world without connections; WORK is the program to run
PROGRAM = """
import asyncio, sys
from kubectl_upgrade.cli.terminal.signals import ask, wait_for
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import StoppedError

class World:
    async def close(self): pass

stop = Stop(sigterm_exits_143={campaign})

async def question():
    notify("answered " + await ask("Type `yes` to continue: "))

async def steps():
    stop.finishes_step = True
    notify("begun")
    while not stop.reason:
        await asyncio.sleep(0.01)
    notify("finished the step")

async def forever():
    stop.finishes_step = True
    notify("begun")
    await asyncio.Event().wait()

try:
    wait_for(World(), {work}(), stop)
except StoppedError as error:
    notify(error.message)
    sys.exit(error.exit_code)
"""


class Terminal:
    """Runs a program in its own terminal."""

    def __init__(self, work: str, *, campaign: bool = False) -> None:
        self._master, slave = pty.openpty()
        program = PROGRAM.replace("{work}", work).replace("{campaign}", str(campaign))
        self._process = subprocess.Popen(
            [sys.executable, "-c", program], stdin=slave, stdout=slave, stderr=slave, start_new_session=True
        )
        os.close(slave)
        self.seen = ""

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self._process.kill()
        self._process.wait()
        os.close(self._master)

    def until(self, text: str) -> None:
        """Read until the text has appeared. A read can end anywhere, so the rest of its line may still be missing."""
        end = time.monotonic() + LIMIT
        while text not in self.seen:
            assert time.monotonic() < end, self.seen
            ready, _, _ = select.select([self._master], [], [], 0.1)
            if ready:
                self.seen += os.read(self._master, 4096).decode()

    def type(self, text: str) -> None:
        os.write(self._master, text.encode())

    def signal(self, number: int) -> None:
        self._process.send_signal(number)

    def code(self) -> int:
        return self._process.wait(timeout=LIMIT)


@pytest.mark.slow
def test_a_typed_answer_is_read() -> None:
    with Terminal("question") as terminal:
        terminal.until("to continue: ")
        terminal.type("yes\n")
        terminal.until("answered yes")
        assert terminal.code() == 0


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_at_the_question_ends_the_program_without_changes(number: int) -> None:
    with Terminal("question") as terminal:
        terminal.until("to continue: ")
        terminal.signal(number)
        terminal.until("interrupted; nothing was changed")
        assert terminal.code() == 130


@pytest.mark.slow
def test_ctrl_c_lets_the_step_finish() -> None:
    with Terminal("steps") as terminal:
        terminal.until("begun")
        terminal.signal(signal.SIGINT)
        terminal.until("finished the step\r\n")
        golden.check(terminal.seen)
        assert terminal.code() == 0


def test_a_second_ctrl_c_detaches() -> None:
    with Terminal("forever") as terminal:
        terminal.until("begun")
        terminal.signal(signal.SIGINT)
        terminal.until("Ctrl-C again")
        terminal.signal(signal.SIGINT)
        terminal.until("detached; a step that was running on a node continues there")
        assert terminal.code() == 8


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_other_signals_detach_at_once(number: int) -> None:
    with Terminal("forever") as terminal:
        terminal.until("begun")
        terminal.signal(number)
        terminal.until("detached")
        assert terminal.code() == 8


@pytest.mark.slow
@pytest.mark.parametrize(("work", "started"), [("forever", "begun"), ("question", "to continue: ")])
def test_sigterm_exits_143_in_a_campaign(work: str, started: str) -> None:
    with Terminal(work, campaign=True) as terminal:
        terminal.until(started)
        terminal.signal(signal.SIGTERM)
        assert terminal.code() == 143
