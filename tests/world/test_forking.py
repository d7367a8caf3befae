"""`sh` forks beside other threads, and its child needs no lock that one of them may hold."""

import asyncio
import gc
import subprocess
import sys
import textwrap

import pytest

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions

THREADS = 25

# A hook at a fork cannot be removed again, so this is a program of its own.
REPORTS_COLLECTOR_IN_CHILDREN = textwrap.dedent("""
    import asyncio, gc, os
    from kubectl_upgrade.world import Machine
    from kubectl_upgrade.world.ssh.client import Ssh
    from kubectl_upgrade.world.ssh.options import SshOptions

    async def main():
        ssh = Ssh(SshOptions(become="none", connections=25))
        machines = [Machine(f"w{number}", "127.0.0.1") for number in range(25)]
        await asyncio.gather(*(ssh.stream(one, "looking", ["/dev/null"], lambda _: None, 60) for one in machines))
        await ssh.close()

    os.register_at_fork(after_in_child=lambda: os.write(1, b"%r\\n" % gc.isenabled()))
    asyncio.run(main())
""")


def test_no_child_can_run_the_garbage_collector(stub):
    stub("exit 0")
    words = [sys.executable, "-W", "error", "-c", REPORTS_COLLECTOR_IN_CHILDREN]
    done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.split() == ["False"] * 2 * THREADS  # each node's command, and the end of its master


@pytest.mark.parametrize("commands", [50, pytest.param(2000, marks=pytest.mark.before_release)])
async def test_many_threads_start_ssh_without_a_hang(sshd, commands):
    """`stream` starts a new ssh for each command."""
    ssh, answers = Ssh(SshOptions(config=sshd.config, connections=THREADS)), []

    async def one_thread(machine):
        for _ in range(commands // THREADS):
            answer = await ssh.stream(machine, "looking", ["/dev/null"], lambda output: output.read(), 60)
            answers.append(answer.exit_code)

    try:
        async with asyncio.timeout(900):
            await asyncio.gather(*(one_thread(Machine(f"w{number}", "127.0.0.1")) for number in range(THREADS)))
    finally:
        await ssh.close()
    assert (answers, gc.isenabled()) == ([0] * commands, True)
