"""Ssh: error messages when a connection fails, and host keys that are always checked."""

import asyncio
import shutil
import socket
import tempfile
import time
from contextlib import closing
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from kubectl_upgrade.world.ssh.session import Answer
from tests.support import golden
from tests.support.local_node import Sshd, Stub
from tests.world.stubs import answering

CP1 = Machine("cp1", "127.0.0.1")


async def call(options: SshOptions, machine: Machine = CP1, program: str = "echo yes", limit: float = 20) -> Answer:
    ssh = Ssh(options)
    try:
        return await ssh.call(machine, "looking", [], program.encode(), limit)
    finally:
        await ssh.close()


async def test_a_program_runs_as_root(sshd: Sshd) -> None:
    answer = await call(SshOptions(config=sshd.config), program="id -u; echo no >&2")
    assert (answer.stdout, answer.stderr) == (b"0\n", "no\n")


@pytest.mark.slow
async def test_doas_makes_a_user_root(stub: Stub, tmp_path: Path) -> None:
    """Runs the real doas as `nobody`. A namespace hides this machine's /etc behind a rule that permits it."""
    if shutil.which("doas", path="/usr/bin") is None:
        pytest.skip("needs opendoas")
    (tmp_path / "etc").mkdir()
    rule = tmp_path / "etc/doas.conf"
    rule.write_text("permit nopass nobody\n")
    nobody = "setpriv --reuid=65534 --regid=65534 --clear-groups sh -c"
    mount = f"mount -t overlay overlay -o lowerdir={tmp_path}/etc:/etc /etc"
    stub(f"""for word; do :; done; exec unshare --mount sh -c '{mount}; exec {nobody} "$0"' "$word" """)
    assert (await call(SshOptions(become="doas"), program="id -u")).stdout == b"0\n"
    rule.write_text("deny nobody\n")
    with pytest.raises(NodeUnreachableError, match="doas refused; stderr: doas: ") as caught:
        await call(SshOptions(become="doas"))
    assert "permit nopass" in caught.value.fix


async def test_a_node_is_reached_through_a_jump_host(sshd: Sshd) -> None:
    config = sshd.config.read_text()
    sshd.config.write_text(f"{config}Host bastion\n  HostName 127.0.0.1\n{config.partition(chr(10))[2]}")
    answer = await call(SshOptions(config=sshd.config, jump="root@bastion"), program="echo $SSH_CONNECTION")
    assert answer.stdout.startswith(b"127.0.0.1 ")
    assert sshd.log.read_text().count("Accepted publickey for root") == 2


async def test_an_unknown_host_key_is_refused_whatever_the_configuration_says(sshd: Sshd) -> None:
    assert "StrictHostKeyChecking no" in sshd.config.read_text()
    sshd.known_hosts.write_text("")
    with pytest.raises(NodeUnreachableError, match="host key is not in known_hosts") as caught:
        await call(SshOptions(config=sshd.config))
    assert "StrictHostKeyChecking" not in caught.value.fix
    assert sshd.known_hosts.read_text() == ""


async def test_a_changed_host_key_is_named_with_its_line(sshd: Sshd) -> None:
    sshd.known_hosts.write_text(f"[127.0.0.1]:{sshd.port} {(sshd.config.parent / 'login.pub').read_text()}")
    with pytest.raises(NodeUnreachableError, match="differs from the one in known_hosts") as caught:
        await call(SshOptions(config=sshd.config))
    assert f"{sshd.known_hosts}:1" in caught.value.message
    assert "fingerprint" in caught.value.fix


async def test_a_refused_login_is_reported(sshd: Sshd) -> None:
    (sshd.config.parent / "login.pub").unlink()
    with pytest.raises(NodeUnreachableError, match=r"authentication failed.*Permission denied"):
        await call(SshOptions(config=sshd.config))


async def test_a_node_without_an_ssh_server_is_reported(sshd: Sshd) -> None:
    with closing(socket.socket()) as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    sshd.config.write_text(sshd.config.read_text().replace(f"Port {sshd.port}", f"Port {port}"))
    with pytest.raises(NodeUnreachableError, match=r"ssh connection was refused.*Connection refused"):
        await call(SshOptions(config=sshd.config))


async def test_a_silent_ssh_server_is_reported(sshd: Sshd) -> None:
    with socket.create_server(("127.0.0.1", 0)) as mute:
        sshd.config.write_text(sshd.config.read_text().replace(f"Port {sshd.port}", f"Port {mute.getsockname()[1]}"))
        with pytest.raises(NodeUnreachableError, match="timed out"):
            await call(SshOptions(config=sshd.config, connect_timeout_seconds=1))


@pytest.mark.parametrize("address", ["", "-oProxyCommand=touch", "a b", "$(x)", "fe80::1%eth0", "@x"])
async def test_invalid_addresses_are_refused(address: str) -> None:
    with golden.raises(NodeUnreachableError):
        await call(SshOptions(), Machine("cp1", address))


@pytest.mark.slow
async def test_connecting_by_node_name(stub: Stub) -> None:
    stub(answering('for word; do shift; [ "$word" != -- ] || break; done; echo "$1"'))
    assert (await call(SshOptions(destination="name"))).stdout == b"cp1\n"
    assert (await call(SshOptions())).stdout == b"127.0.0.1\n"


@pytest.mark.slow
async def test_a_call_that_takes_too_long_is_ended(stub: Stub) -> None:
    stub("case $* in *-O*) ;; *) sleep 60 & wait ;; esac")
    began = time.monotonic()
    with pytest.raises(NodeUnreachableError, match="no response within 1 seconds") as caught:
        await call(SshOptions(), limit=1)
    assert "keeps running" in caught.value.fix
    assert time.monotonic() - began < 55, "it waited for the call to end"


async def test_ssh_gets_no_signals_from_the_terminal(stub: Stub) -> None:
    stub(answering("ps -o sid=,tty= -p $$; echo $$; grep SigBlk /proc/self/status; stty -a </dev/tty || true"))
    sid, tty, pid, _, blocked = (await call(SshOptions())).stdout.decode().split()
    assert sid == pid
    assert tty == "?"
    assert int(blocked, 16) == 0


async def test_sudo_makes_a_user_root(stub: Stub) -> None:
    stub('for last; do :; done; exec sh -c "$last"')
    stub("echo 1000", "id")
    stub('[ "$1 $2" = "-n --" ] && shift 2 && echo by sudo && exec "$@"', "sudo")
    assert (await call(SshOptions())).stdout == b"by sudo\nyes\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    "refusal",
    [
        "sudo: a password is required",
        "sudo: sorry, you must have a tty to run sudo",
        "sudo-rs: interactive authentication is required",
    ],
)
async def test_a_refusal_by_sudo_is_reported(stub: Stub, refusal: str) -> None:
    stub('for last; do :; done; exec sh -c "$last"')
    stub("echo 1000", "id")
    stub(f"echo '{refusal}' >&2; exit 1", "sudo")
    with pytest.raises(NodeUnreachableError, match=f"sudo refused.*{refusal}") as caught:
        await call(SshOptions())
    assert "NOPASSWD" in caught.value.fix


async def test_a_missing_sudo_is_reported(stub: Stub, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    stub('for last; do :; done; exec /bin/sh -c "$last"')
    stub("echo 1000", "id")
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    with pytest.raises(NodeUnreachableError, match=r"sudo refused.*sudo: not found"):
        await call(SshOptions())


async def test_a_failing_program_is_no_lost_connection(stub: Stub) -> None:
    stub("echo disk full >&2; exit 74")
    with pytest.raises(AccessError, match="exit 74; output: disk full") as caught:
        await call(SshOptions())
    assert not isinstance(caught.value, NodeUnreachableError)


def test_a_missing_ssh_client_is_reported(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with golden.raises(AccessError):
        Ssh(SshOptions())
    assert list(tmp_path.iterdir()) == []


async def test_a_failing_proxy_command_is_not_retried_for_long(stub: Stub, tmp_path: Path) -> None:
    refusal = "kex_exchange_identification: Connection closed by remote host"
    stub(f"case $* in *-O*) exit ;; esac; echo >>{tmp_path}/calls; echo {refusal} >&2; exit 255")
    with pytest.raises(NodeUnreachableError, match="the connection was closed"):
        await call(SshOptions())
    assert len((tmp_path / "calls").read_text()) == 3


async def test_an_account_without_a_login_says_so(stub: Stub) -> None:
    stub("echo This account is currently not available.; exit 1")
    with pytest.raises(AccessError, match="output: This account is currently not available"):
        await call(SshOptions())


async def test_a_long_temporary_folder_is_not_used_for_sockets(
    sshd: Sshd, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """As on a Mac, whose temporary folder is too long for ssh's sockets."""
    long = tmp_path / ("x" * 60)
    long.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(long))
    assert (await call(SshOptions(config=sshd.config))).stdout == b"yes\n"


async def test_a_configuration_that_others_can_write_to_is_accepted(sshd: Sshd) -> None:
    sshd.config.chmod(0o664)
    assert (await call(SshOptions(config=sshd.config))).stdout == b"yes\n"


async def test_one_connection_serves_many_calls_at_once(sshd: Sshd) -> None:
    ssh = Ssh(SshOptions(config=sshd.config))
    calls = (ssh.call(sshd.machine, "looking", [], f"sleep 0.2; echo {number}".encode(), 20) for number in range(20))
    answers = await asyncio.gather(*calls)
    await ssh.close()
    assert [int(answer.stdout) for answer in answers] == list(range(20))
    assert sshd.log.read_text().count("Accepted publickey") == 1


async def test_the_folder_for_sockets_is_private_and_removed(sshd: Sshd) -> None:
    ssh = Ssh(SshOptions(config=sshd.config))
    folder = ssh.directory
    await ssh.call(sshd.machine, "looking", [], b"true", 20)
    assert folder.stat().st_mode & 0o777 == 0o700
    assert sorted(entry.is_socket() for entry in folder.iterdir()) == [False, True]  # its configuration, the master
    await ssh.close()
    assert not folder.exists()
