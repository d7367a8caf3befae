"""Sessions that stay open for many requests. No output gets into the next answer."""

import asyncio
import os
import signal
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.root_shell import remote_program, remote_shell, sudo_probe
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.idle_sessions import IdleSessions
from kubectl_upgrade.world.ssh.options import SshOptions
from kubectl_upgrade.world.ssh.session import Session
from tests.lab.until import until
from tests.support import golden
from tests.support.local_node import Sshd, Stub


@asynccontextmanager
async def session(sshd: Sshd) -> AsyncIterator[Callable[..., Awaitable[bytes]]]:
    """Runs programs on the node. Returns what they print."""
    ssh = Ssh(SshOptions(config=sshd.config))

    async def run(program: bytes, limit: float = 20) -> bytes:
        return (await ssh.call(sshd.machine, "looking", [], program, limit)).stdout

    try:
        yield run
    finally:
        await ssh.close()


async def test_calls_one_after_another_share_a_session(sshd: Sshd) -> None:
    async with session(sshd) as run:
        shells = {await run(b"echo $PPID") for _ in range(5)}
        assert len(shells) == 1
        with golden.raises(AccessError):
            await run(b"echo no >&2; exit 3")
        assert await run(b"echo $PPID") in shells


@pytest.mark.parametrize(
    ("program", "printed"),
    [
        (b"", b""),
        (b"printf 'no newline'", b"no newline"),
        (b"printf '\\n\\n'", b"\n\n"),
        (b"printf 'a\\000\\377'", b"a\x00\xff"),
        (b"yes | head -c 3000000", b"y\n" * 1500000),
        (b"echo yes; exit 0\n" + b"sh /etc/passwd\n" * 50000, b"yes\n"),
        (b": " + b"x" * 300000 + b"\necho yes", b"yes\n"),
        (b"cat", b""),
        (b"printf '\\nffffffffffffffffffffffffffffffff 0\\n'", b"\nffffffffffffffffffffffffffffffff 0\n"),
    ],
    ids=["nothing", "no-newline", "newlines", "binary", "much", "unread", "long", "reads-itself", "a-mark-of-its-own"],
)
async def test_no_output_gets_into_the_next_answer(sshd: Sshd, program: bytes, printed: bytes) -> None:
    async with session(sshd) as run:
        for _ in range(2):
            assert await run(program) == printed
            assert await run(b"echo next") == b"next\n"


async def test_a_lost_idle_session_is_replaced(sshd: Sshd) -> None:
    async with session(sshd) as run:
        shell = int(await run(b"echo $PPID"))
        os.kill(shell, signal.SIGKILL)
        with suppress(NodeUnreachableError):  # the client may not have noticed yet
            await run(b"true")
        assert int(await run(b"echo $PPID")) != shell


async def test_a_session_that_ends_during_a_request_is_a_lost_connection(sshd: Sshd) -> None:
    async with session(sshd) as run:
        with pytest.raises(NodeUnreachableError, match="looking on cp1"):
            await run(b"kill -9 $PPID; sleep 1")
        assert await run(b"echo yes") == b"yes\n"


async def test_a_late_answer_is_not_taken_for_the_next(sshd: Sshd) -> None:
    async with session(sshd) as run:
        await run(b"true")
        with pytest.raises(NodeUnreachableError, match="no response within 1 seconds"):
            await run(b"sleep 1.5; echo late", 1)
        assert await run(b"sleep 1; echo yes") == b"yes\n"


@pytest.mark.parametrize("shell", ["dash", "bash"])
def test_a_truncated_program_does_not_run(tmp_path: Path, stub: Stub, shell: str) -> None:
    """As after a lost connection. The whole program does run."""
    stub('shift 2; exec "$@"', "sudo")  # `sudo -n -- COMMAND`, which every user but root goes through
    there = tmp_path / "there"
    program = f"{{\ntouch {there}\nexit\n}}\n".encode()
    words = remote_shell("sudo").replace("/bin/sh -c", f"exec {shell} -c", 1)
    for sent, runs in ((program[:-4], False), (program, True)):
        request = f"mark {len(program)} \n".encode() + sent
        subprocess.run([shell, "-c", words], input=request, capture_output=True, check=True)
        assert there.exists() == runs


def test_the_command_works_with_every_login_shell() -> None:
    """Csh allows no quoted newline, and csh and fish interpret backslashes and quotes within single quotes."""
    for command in (
        remote_shell("sudo"),
        remote_shell("sudo", password=True),
        sudo_probe(),
        remote_program("doas", "/a/helper.sh present"),
    ):
        quoted = command.partition("/bin/sh -c '")[2]
        assert "\n" not in command
        assert not {"\\\\", "\\'", "!"} & {quoted[at : at + size] for at in range(len(quoted)) for size in (1, 2)}
        assert all(script.count("'") == 1 for script in quoted.split("/bin/sh -c '"))


async def test_a_login_that_ends_at_once_is_an_error(stub: Stub) -> None:
    stub("echo 'This account is currently not available.'; exit 1")
    with pytest.raises(AccessError, match="exit 1"):
        await Ssh(SshOptions()).call(Machine("w1", "127.0.0.1"), "looking", [], b"true", 5)
    stub("exit 0")
    with pytest.raises(NodeUnreachableError, match="before the session ended"):
        await Ssh(SshOptions()).call(Machine("w1", "127.0.0.1"), "looking", [], b"true", 5)


async def test_a_session_that_ends_within_an_answer_is_noticed(stub: Stub) -> None:
    stub("case $* in *-O*) exit ;; esac\nread -r mark size words; printf '\\n%s 0\\n' \"$mark\"")
    with pytest.raises(NodeUnreachableError, match="before the session ended"):
        await Ssh(SshOptions()).call(Machine("w1", "127.0.0.1"), "looking", [], b"", 30)


class FakeSession:
    """A session with only the methods that the pool of sessions uses."""

    def __init__(self, *, silent: bool = True) -> None:
        self.silent = silent
        self.closed = False

    def is_silent(self) -> bool:
        return self.silent

    def close(self) -> None:
        self.closed = True


def test_the_longest_idle_sessions_are_closed_first() -> None:
    idle = IdleSessions()
    machines = [Machine(f"w{n}", f"10.0.0.{n}") for n in range(3)]
    kept: list[Session] = [FakeSession(), FakeSession(), FakeSession()]  # type: ignore[list-item] # opens no connection
    for machine, session in zip(machines, kept, strict=True):
        idle.keep(machine, session)
    idle.shrink(2)
    assert [session.closed for session in kept] == [True, False, False]  # type: ignore[attr-defined] # as above
    assert idle.take(machines[0]) is None
    assert idle.take(machines[2]) is kept[2]
    assert idle.take(machines[2]) is None
    idle.shrink(-1)
    assert kept[1].closed  # type: ignore[attr-defined] # as above


async def test_no_more_ssh_clients_than_allowed(sshd: Sshd) -> None:
    """One machine under five names, so that no call finds a free session."""

    def too_many() -> str:
        # a master's process has another name
        argv = ["pgrep", "--count", "--full", f"ssh .*-F {ssh.directory}/config "]
        count = int(subprocess.run(argv, capture_output=True, check=False).stdout)
        return "" if 0 < count <= 2 else f"{count} run"

    ssh = Ssh(SshOptions(config=sshd.config, connections=2))
    for number in range(5):
        await ssh.call(Machine(f"cp{number}", sshd.machine.address), "looking", [], b"true", 20)
    await asyncio.to_thread(until, "two clients are left", 10, too_many)
    await ssh.close()


def test_an_idle_session_with_unexpected_output_is_not_used() -> None:
    idle, machine = IdleSessions(), Machine("w1", "10.0.0.1")
    kept: list[Session] = [FakeSession(), FakeSession(silent=False)]  # type: ignore[list-item] # opens no connection
    for session in kept:
        idle.keep(machine, session)
    assert idle.take(machine) is kept[0]
    assert kept[1].closed  # type: ignore[attr-defined] # as above
