"""Commands that wait say who does not answer, since when, and how long they will go on trying."""

import asyncio
import os
import re
import signal
import subprocess
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import pytest

from kubectl_upgrade.cli.terminal.signals import WaitPrinter, patience_seconds, wait_for
from kubectl_upgrade.engine.run_state.api_reachable import STATUS_SECONDS
from kubectl_upgrade.engine.run_state.retry import retry_api, retry_ssh
from kubectl_upgrade.world import Machine, RealClock, World
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from kubectl_upgrade.world.pending import Wait, open_waits, track_wait
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from kubectl_upgrade.world.state.directory import DirectoryState
from tests.cli.program import PROGRAM
from tests.support import golden
from tests.support.local_node import stub
from tests.world.api_server import closed_url, kubeconfig, serving

__all__ = ["stub"]  # a fixture
# The thread of a cancelled request outlives its server, and may leave a socket to the garbage collector.
pytestmark = pytest.mark.filterwarnings("ignore:unclosed <ssl.SSLSocket:ResourceWarning")

_TIME = r"\d\d:\d\d:\d\d"
REQUEST_SECONDS, HOUR = 100, 3600
CLOCK = RealClock()
PLAN = Path(__file__).parents[2] / "plans" / "single-control-plane.yaml"


def first_line(directory: Path, ask: Callable[[World], Awaitable[object]], capsys, url="", seconds=50) -> str:
    """The first line that a command prints while it waits for `ask`; empty if there is none after `seconds`.

    The wait is then cancelled. No test depends on a timeout that could expire first on a busy machine.
    """
    # The thread of a request that an earlier test cancelled may not have ended yet.
    end = time.monotonic() + 60
    while open_waits():
        assert time.monotonic() < end, open_waits()
        asyncio.run(asyncio.sleep(0.05))
    path = kubeconfig(directory, url or "https://127.0.0.1:1", {"token": "t"})
    world = World(
        nodes=Ssh(SshOptions()),
        cluster=KubernetesCluster(KubernetesOptions(kubeconfig=path, request_timeout_seconds=REQUEST_SECONDS)),
        clock=CLOCK,
        state=DirectoryState(directory),
        hooks=HooksDirectory(directory),
    )

    async def until_a_line_is_printed() -> str:
        work, end = asyncio.ensure_future(ask(world)), time.monotonic() + seconds
        while not (captured := capsys.readouterr()).err and time.monotonic() < end:
            assert captured.out == ""
            assert not work.done(), work.result()
            await asyncio.sleep(0.05)
        work.cancel()
        with suppress(asyncio.CancelledError):
            await work
        assert captured.out == ""
        return captured.err.partition("\n")[0]

    return wait_for(world, until_a_line_is_printed())


def seconds_until_timeout(text: str) -> float:
    """Both times are printed in whole seconds, so this can be off by one."""
    since, until = (datetime.strptime(f"{found}Z", "%H:%M:%S%z") for found in re.findall(_TIME, text)[:2])
    return (until - since).seconds


@pytest.mark.parametrize("startup", [0.3, 1.0, 2.0])
def test_the_time_to_start_counts_as_silence(startup) -> None:
    reported = next(tenths / 10 for tenths in range(50) if tenths / 10 >= patience_seconds(startup, tenths / 10))
    assert 2 <= startup + reported < 3
    assert patience_seconds(startup, 60) == 2


@pytest.mark.slow
def test_a_server_that_never_answers_is_reported(tmp_path, capsys) -> None:
    with serving() as api:
        api.answers = ["hang"]
        line = first_line(tmp_path, lambda world: world.cluster.get("/version"), capsys, api.url)
    golden.check(line, api.url)
    assert seconds_until_timeout(line) == pytest.approx(REQUEST_SECONDS, abs=10)


@pytest.mark.slow
def test_a_refusing_server_is_reported_with_the_time_of_the_last_try(tmp_path, capsys) -> None:
    line = first_line(
        tmp_path, lambda w: retry_api(CLOCK, lambda: w.cluster.get("/version"), 2 * REQUEST_SECONDS), capsys
    )
    golden.check(line, "https://127.0.0.1:1")
    assert seconds_until_timeout(line) == pytest.approx(2 * REQUEST_SECONDS, abs=10)


@pytest.mark.slow
def test_a_silent_server_is_given_up_after_the_last_try(tmp_path, capsys) -> None:
    with serving() as api:
        api.answers = ["hang"]
        line = first_line(
            tmp_path, lambda world: retry_api(CLOCK, lambda: world.cluster.get("/version"), HOUR), capsys, api.url
        )
    assert seconds_until_timeout(line) > 2 * REQUEST_SECONDS


@pytest.mark.slow
def test_a_node_that_never_answers_is_reported(tmp_path, capsys, stub) -> None:
    stub("case $* in *-O*) ;; *) exec sleep 60 ;; esac")
    machine = Machine("w1", "192.0.2.1")
    # overdue from the start, because a log names routine work only after half a minute
    line = first_line(tmp_path, lambda world: world.nodes.call(machine, "looking", [], b"true", 60, -30), capsys)
    golden.check(re.sub(r" (\.\.\.|\(since.*)$", "", line), "looking", "w1 (192.0.2.1)")


def test_on_a_terminal_routine_work_is_progress_at_first_and_gets_its_timeout_when_it_is_slow(capsys) -> None:
    def line(late: int) -> str:
        wait = Wait("gathering facts on w1", 0, -late, 60, routine=True)
        WaitPrinter(0, on_terminal=True, is_run=True).look([wait], 0)
        return capsys.readouterr().err

    assert line(late=2) == "gathering facts on w1 ...\n"
    assert seconds_until_timeout(line(late=60)) == pytest.approx(60, abs=2)


def test_of_several_waits_the_oldest_is_named_and_the_others_are_counted(tmp_path, capsys) -> None:
    async def ask(_world: World) -> None:
        # Both are already overdue. Real requests would become overdue one after the other.
        with track_wait("waiting for w1", 60, usual_seconds=-10), track_wait("waiting for w2", 60, usual_seconds=-10):
            await asyncio.sleep(60)

    golden.check(first_line(tmp_path, ask, capsys), "w1")


@pytest.mark.slow
def test_further_tries_to_reach_a_node_are_reported(tmp_path, capsys, stub) -> None:
    stub("echo 'Connection refused' >&2; exit 255")
    machine = Machine("w1", "192.0.2.1")
    line = first_line(
        tmp_path, lambda world: retry_ssh(CLOCK, lambda: world.nodes.call(machine, "looking", [], b"", 60)), capsys
    )
    golden.check(line, "w1 (192.0.2.1)", "Connection refused")


@pytest.mark.slow
def test_a_long_request_is_not_reported_as_late(tmp_path, capsys, stub) -> None:
    stub("case $* in *-O*) ;; *) exec sleep 60 ;; esac")
    machine = Machine("w1", "192.0.2.1")
    line = first_line(tmp_path, lambda world: world.nodes.call(machine, "waiting", [], b"", 60, 60), capsys, seconds=3)
    assert line == ""


@pytest.mark.slow
def test_without_a_known_run_a_closed_port_fails_within_seconds(tmp_path) -> None:
    config = kubeconfig(tmp_path, closed_url(), {"token": "t"})

    def run(words):
        argv = [PROGRAM, *words, "--kubeconfig", config]
        environment = os.environ | {"XDG_STATE_HOME": str(tmp_path / words[0])}
        return subprocess.run(argv, env=environment, capture_output=True, text=True, check=False, timeout=120)

    with ThreadPoolExecutor() as pool:  # each command waits in real time
        for done in pool.map(run, [("abort",), ("status",), ("diff", PLAN)]):
            assert done.returncode == 6, done
            assert seconds_until_timeout(done.stderr) <= STATUS_SECONDS + 1, done


@pytest.mark.slow
def test_ctrl_c_ends_a_waiting_command_at_once(tmp_path) -> None:
    """No open request delays the end of the process."""
    with serving() as api:
        api.answers = ["hang"]
        argv = [PROGRAM, "check", "--request-timeout", "100s", "--kubeconfig"]
        argv.append(kubeconfig(tmp_path, api.url, {"token": "t"}))
        with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as command:
            assert command.stderr.readline().startswith("waiting for ")
            command.send_signal(signal.SIGINT)
            began = time.monotonic()
            out, err = command.communicate(timeout=90)
    assert time.monotonic() - began < 50
    assert (command.returncode, out) == (130, "")
    golden.check(err)
