"""Which node is reached without ssh. The client runs in private namespaces, as the host cp1 at 192.0.2.11."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.root

MACHINE = """
hostname cp1; ip link set lo up; ip address add 192.0.2.11/32 dev lo; echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind
mkdir -p etc/kubernetes; mount -t overlay overlay -o lowerdir=etc:/etc /etc
mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system
"""
CLIENT = """
import asyncio, pathlib, sys
from kubectl_upgrade.model.errors import LoginError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.client import Ssh, SshOptions

async def main():
    ssh = Ssh(SshOptions(config=pathlib.Path("config").absolute()))
    try:
        print((await ssh.call(Machine(*sys.argv[1:]), "looking", [], b"echo local$OWN", 60)).stdout.decode())
    except LoginError:
        print("ssh")
    await ssh.close()

asyncio.run(main())
"""


@pytest.mark.parametrize(
    ("node", "change", "expected"),
    [
        pytest.param("cp1 192.0.2.11", "", "local", id="own node"),
        pytest.param("master 192.0.2.11", "", "local", id="another Node name"),
        pytest.param("cp1 192.0.2.12", "", "ssh", id="same name"),
        pytest.param("cp1 127.0.0.1", "", "ssh", id="loopback"),
        pytest.param("cp1 192.0.2.11", "echo ProxyJump 192.0.2.1 >config", "ssh", id="another network"),
        pytest.param("cp1 192.0.2.11", "rmdir /run/systemd/system", "ssh", id="container"),
    ],
)
def test_only_the_clients_own_node_gets_a_local_shell(tmp_path, node, change, expected):
    (tmp_path / "config").touch()
    script = f'{MACHINE}{change}\nOWN=inherited exec "$@" {node}'
    command = ["unshare", "--net", "--mount", "--uts", "sh", "-ec", script, "sh", sys.executable, "-c", CLIENT]
    assert subprocess.check_output(command, cwd=tmp_path, text=True).strip() == expected
