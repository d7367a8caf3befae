"""Commands that wait say who does not answer, since when, and how long they will go on trying."""

from __future__ import annotations

import asyncio
import os
import re
import signal
import subprocess
import time
from pathlib import Path

import pytest

from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.engine.run_state.api_reachable import STATUS_SECONDS
from kubectl_upgrade.engine.run_state.retry import retry_api, retry_ssh
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.world import Machine, RealClock, World
from kubectl_upgrade.world.hooks import HooksDirectory
from kubectl_upgrade.world.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.kubernetes import KubernetesCluster
from kubectl_upgrade.world.ssh import Ssh
from kubectl_upgrade.world.ssh_options import SshOptions
from kubectl_upgrade.world.state import DirectoryState
from tests.cli.program import PROGRAM
from tests.support.local_node import stub
from tests.world.api_server import closed_url, kubeconfig, serving

__all__ = ["stub"]  # a fixture

from collections.abc import Awaitable, Callable

_TIME = r"\d\d:\d\d:\d\d"
CLOCK = RealClock()
PLAN = Path(__file__).parents[2] / "plans" / "single-control-plane.yaml"


def printed_lines(
    folder: Path, ask: Callable[[World], Awaitable[object]], capsys: pytest.CaptureFixture[str], url: str = "", **more
) -> list[str]:
    """The lines printed while a command runs `ask`, which fails."""
    path = kubeconfig(folder, url or "https://127.0.0.1:1", {"token": "t"})
    cluster = KubernetesCluster(KubernetesOptions(kubeconfig=path, **more))
    world = World(
        nodes=Ssh(SshOptions()),
        cluster=cluster,
        clock=CLOCK,
        state=DirectoryState(folder),
        hooks=HooksDirectory(folder),
    )
    with pytest.raises(AccessError):
        wait_for(world, ask(world))
    captured = capsys.readouterr()
    assert captured.out == ""
    return captured.err.splitlines()


def test_a_server_that_never_answers_is_reported(tmp_path, capsys) -> None:
    with serving() as api:
        api.answers = ["hang"]
        lines = printed_lines(
            tmp_path, lambda world: world.cluster.get("/version"), capsys, api.url, request_timeout_seconds=3.0
        )
        assert len(lines) == 1
        assert re.fullmatch(rf"waiting for {api.url} \(since {_TIME}, timeout at {_TIME} UTC\)", lines[0])


def test_a_refusing_server_is_reported_with_the_time_of_the_last_try(tmp_path, capsys) -> None:
    (line,) = printed_lines(tmp_path, lambda world: retry_api(CLOCK, lambda: world.cluster.get("/version"), 3), capsys)
    assert line.startswith("cannot reach https://127.0.0.1:1: connection refused (since ")


def test_a_silent_server_is_given_up_after_the_last_try(tmp_path, capsys) -> None:
    with serving() as api:
        api.answers = ["hang"]
        (line, *_) = printed_lines(
            tmp_path,
            lambda world: retry_api(CLOCK, lambda: world.cluster.get("/version"), 4),
            capsys,
            api.url,
            request_timeout_seconds=3.0,
        )
    since, until = (time.strptime(found, "%H:%M:%S") for found in re.findall(_TIME, line))
    assert (time.mktime(until) - time.mktime(since)) % 86400 in {4, 5}


def test_a_node_that_never_answers_is_reported(tmp_path, capsys, stub) -> None:
    stub("case $* in *-O*) ;; *) exec sleep 60 ;; esac")
    machines = [Machine(name, "192.0.2.1") for name in ("w1", "w2")]

    async def ask(world: World) -> None:
        await asyncio.gather(*(world.nodes.call(machine, "looking", [], b"true", 3) for machine in machines))

    (line,) = printed_lines(tmp_path, ask, capsys)
    assert line.startswith("waiting for w1 (192.0.2.1) over ssh, and for 1 more (since ")


def test_further_tries_to_reach_a_node_are_reported(tmp_path, capsys, stub) -> None:
    stub("echo 'Connection refused' >&2; exit 255")
    machine = Machine("w1", "192.0.2.1")
    (line,) = printed_lines(
        tmp_path, lambda world: retry_ssh(CLOCK, lambda: world.nodes.call(machine, "looking", [], b"", 9), 3), capsys
    )
    assert line.startswith("looking on w1 (192.0.2.1): the ssh connection was refused; ssh: ")


def test_a_long_request_is_not_reported_as_late(tmp_path, capsys, stub) -> None:
    stub("case $* in *-O*) ;; *) exec sleep 60 ;; esac")
    machine = Machine("w1", "192.0.2.1")
    assert printed_lines(tmp_path, lambda world: world.nodes.call(machine, "waiting", [], b"", 3, 3), capsys) == []


@pytest.mark.parametrize("words", [("abort",), ("status",), ("diff", str(PLAN))], ids=lambda words: words[0])
def test_without_a_known_run_a_closed_port_fails_within_seconds(words, tmp_path) -> None:
    argv = [PROGRAM, *words, "--kubeconfig", kubeconfig(tmp_path, closed_url(), {"token": "t"})]
    environment = os.environ | {"XDG_STATE_HOME": str(tmp_path)}
    done = subprocess.run(argv, env=environment, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 6
    since, until = (time.strptime(found, "%H:%M:%S") for found in re.findall(_TIME, done.stderr))
    assert (time.mktime(until) - time.mktime(since)) % 86400 <= STATUS_SECONDS + 1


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
    assert (command.returncode, out, err) == (130, "", "interrupted; nothing was changed\n")
