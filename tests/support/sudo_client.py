"""A client that logs in to nodes with a sudo password."""

import asyncio
from contextlib import contextmanager

from kubectl_upgrade.model.errors import LoginError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.sudo_password import SudoPassword
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions


@contextmanager
def client(password):
    """Yields a function that runs `id -un` on several nodes at once. A failed login gives its cause instead."""
    ssh = Ssh(
        SshOptions(destination="name"), SudoPassword(password.encode()) if isinstance(password, str) else password
    )

    async def one(name, script, take):
        machine = Machine(name, "192.0.2.1")
        try:
            if take:
                return await ssh.stream(machine, "fetching", [script], take, 60)
            return (await ssh.call(machine, "looking", [], script.encode(), 60)).stdout.decode().split()[-1]
        except LoginError as error:
            return error.cause

    async def each(*names, script="id -un", take=None):
        return await asyncio.gather(*(one(name, script, take) for name in names))

    with asyncio.Runner() as runner:
        try:
            yield lambda *names, **named: runner.run(each(*names, **named))
        finally:
            runner.run(ssh.close())
