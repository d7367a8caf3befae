"""A real sshd that has none of the user's keys. The advice is followed with the real ssh-copy-id."""

import asyncio
import shlex
import subprocess

import pytest

from kubectl_upgrade.model.errors import LoginError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.support.prompts import answer_on_a_terminal


def test_the_printed_command_installs_the_key(bare, tmp_path):
    if not bare.file("/usr/sbin/sshd").exists():
        pytest.skip("this system has no sshd")
    bare.must("echo root:example | chpasswd; mkdir -p /run/sshd; ssh-keygen -q -t ed25519 -N '' -f /key")
    bare.write("/sshd", "HostKey /key\nPermitRootLogin yes\nStrictModes no\n")
    key, config = tmp_path / ".ssh/id_ed25519", tmp_path / "config"
    key.parent.mkdir()
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    (tmp_path / "known").write_text(f"w1 {bare.file('/key.pub').read_text()}")
    sshd = shlex.join(bare.command("/usr/sbin/sshd", "-i", "-f", "/sshd"))
    config.write_text(f"ProxyCommand {sshd}\nIdentityFile {key}\nUserKnownHostsFile {tmp_path}/known\n")

    async def log_in():
        ssh = Ssh(SshOptions(config=config, user="root", destination="name", connect_timeout_seconds=60))
        try:
            return (await ssh.call(Machine("w1", "192.0.2.1"), "looking", [], b"id -un", 120)).stdout
        finally:
            await ssh.close()

    with pytest.raises(LoginError) as caught:
        asyncio.run(log_in())
    typed = ["env", "-u", "SSH_AUTH_SOCK", f"HOME={tmp_path}", "sh", "-c", caught.value.command]
    code, shown = answer_on_a_terminal(typed, b"password: ", "example\n")
    assert code == 0, shown
    assert asyncio.run(log_in()).endswith(b"root\n")
