"""Nodes behind a jump host, with real sshds: one refuses connections when busy, one has an unknown host key."""

import asyncio
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.support.local_node import Sshd

_MOST_ADDRESSES = 16  # served by one sshd


@contextmanager
def nodes(jump: Sshd, count: int) -> Iterator[tuple[SshOptions, list[Machine]]]:
    """Addresses of this machine, used as nodes that ssh reaches only through the jump host."""
    folder = jump.config.parent
    machines = [Machine(f"w{number}", f"127.0.1.{number}") for number in range(1, count + 1)]
    with closing(socket.socket()) as free:
        free.bind(("127.0.1.1", 0))
        port = free.getsockname()[1]
    login = f"  User root\n  IdentityFile {folder}/login\n  IdentitiesOnly yes\n  StrictHostKeyChecking no\n"
    login += f"  UserKnownHostsFile {jump.known_hosts}\n"
    jump.config.write_text(
        f"Host bastion\n  HostName 127.0.0.1\n  Port {jump.port}\n{login}"
        f"Host 127.0.1.*\n  ProxyJump bastion\n  Port {port}\n  HostKeyAlias node\n{login}"
    )
    with jump.known_hosts.open("a") as known:
        known.write(f"node {(folder / 'host.pub').read_text()}")
    with ExitStack() as stack:
        for start in range(0, count, _MOST_ADDRESSES):
            listen = "".join(f"ListenAddress {m.address}\n" for m in machines[start : start + _MOST_ADDRESSES])
            config = folder / f"nodes{start}"
            config.write_text(
                f"{listen}Port {port}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/login.pub\nPidFile none\n"
                "StrictModes no\nPermitRootLogin yes\nUsePAM no\n"
            )
            server = stack.enter_context(
                subprocess.Popen(["/usr/sbin/sshd", "-D", "-e", "-f", config], stderr=subprocess.PIPE, text=True)
            )
            stack.callback(server.terminate)
            assert "Server listening" in server.stderr.readline()
        yield SshOptions(config=jump.config), machines


async def ask(options: SshOptions, machines: list[Machine]) -> float:
    """Connect to all machines at once. Returns the seconds that it took."""
    began = time.monotonic()
    ssh = Ssh(options)
    try:
        await asyncio.gather(*(ssh.call(machine, "looking", [], b"true", 120) for machine in machines))
    finally:
        await ssh.close()
    return time.monotonic() - began


@contextmanager
def crowded(jump: Sshd, others: int) -> Iterator[None]:
    """Occupy the jump host with handshakes that never finish."""
    with ExitStack() as stack:
        for _ in range(others):
            stack.enter_context(socket.create_connection(("127.0.0.1", jump.port)))
        yield


@pytest.mark.parametrize("sshd", ["MaxStartups 3:40:100"], indirect=True)
@pytest.mark.parametrize("by_flag", [True, False])
async def test_a_refused_connection_is_tried_again(sshd: Sshd, *, by_flag: bool) -> None:
    with crowded(sshd, 3), nodes(sshd, 10) as (options, machines):
        await ask(replace(options, jump="bastion") if by_flag else options, machines)


@pytest.mark.before_release
@pytest.mark.parametrize("sshd", ["MaxStartups 10:30:100"], indirect=True)
async def test_fifty_nodes_are_reached_behind_a_jump_host_with_sshds_defaults(sshd: Sshd) -> None:
    with crowded(sshd, 9), nodes(sshd, 50) as (options, machines):
        seconds = await ask(options, machines)
    sys.stderr.write(f"50 nodes answered in {seconds:.1f} s\n")


@pytest.mark.parametrize("by_flag", [True, False])
async def test_an_unknown_jump_host_is_refused_whatever_the_configuration_says(sshd: Sshd, *, by_flag: bool) -> None:
    sshd.known_hosts.write_text("")
    with nodes(sshd, 1) as (options, machines):
        known = sshd.known_hosts.read_text()
        with pytest.raises(NodeUnreachableError, match="host key is not in known_hosts"):
            await ask(replace(options, jump="bastion") if by_flag else options, machines)
    assert sshd.known_hosts.read_text() == known
