"""The client extends its time limits for a node that reports that it is slow."""

import asyncio

import pytest

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.nodes.bundle import Bundle
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.pending import open_waits
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.world.stubs import answering

SLOW, OTHER = Machine("w1", "127.0.0.1"), Machine("w2", "127.0.0.1")
UNIT = "upgrade-cp-01234567-0123456789ab-1"


async def limit_of_call(nodes, machine, hold):
    """The node does not answer while the file `hold` exists, so the call cannot end before it was seen."""
    hold.touch()
    call = asyncio.create_task(nodes.wait(machine, UNIT, 30))
    while not (waits := open_waits()) and not call.done():  # noqa: ASYNC110 - there is no event to wait for
        await asyncio.sleep(0)
    hold.unlink()
    await call
    (wait,) = waits
    assert wait.ends
    return round(wait.ends - wait.began)


@pytest.mark.repeated
@pytest.mark.parametrize(("reported", "factor"), [("1", 1), ("4", 4), ("1000", 1), ("0", 1)])
async def test_only_the_slow_node_gets_longer_limits(stub, tmp_path, reported, factor):
    hold = tmp_path / "hold"
    pause = f"while [ -e '{hold}' ]; do sleep 0.01; done"
    stub(answering(f"{pause}; echo upgrade-cp-slowness {reported}; echo 'upgrade-cp: running'"))
    nodes = SshNodes(Ssh(SshOptions()), Bundle.ours())
    try:
        assert (await nodes.wait(SLOW, UNIT, 30)).slowness == factor
        assert await limit_of_call(nodes, SLOW, hold) == 60 * factor
        assert await limit_of_call(nodes, OTHER, hold) == 60
    finally:
        await nodes.close()
