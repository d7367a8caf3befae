"""Shell payloads passed to the real helper under dash and through a real ssh are never executed."""

from itertools import cycle
from pathlib import Path

import pytest

from kubectl_upgrade.model.errors import PlanError, UpgradeError
from kubectl_upgrade.world import Fence, Machine
from kubectl_upgrade.world.nodes.bundle import ARGUMENT
from kubectl_upgrade.world.nodes.helper_client import SshNodes
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.hostile.payloads import payloads
from tests.support.helper_calls import OWNER, PLACES, RUN
from tests.support.local_node import LocalNode, Sshd


def test_no_word_of_the_helper_is_run(local_node: LocalNode, tmp_path: Path) -> None:
    """Uses every payload once, and every argument of every verb about twenty times."""
    canary = tmp_path / "canary"
    local_node.install()
    refused = 0
    for text, (call, at) in zip(payloads(str(canary)), cycle(PLACES), strict=False):
        if "\0" in text:
            continue  # such a word cannot be an argument of a program
        done = local_node.call(*call[:at], text, *call[at + 1 :])
        refused += done.returncode == 64
        assert not canary.exists(), (call, at, text)
        if done.stdout == b"upgrade-cp: released\n":  # the payload was a valid epoch
            local_node.install()
    assert refused > 500
    assert sorted(path.name for path in local_node.base.iterdir() if not path.name.startswith("bundle-")) == []


async def test_no_argument_reaches_a_node_but_a_plain_word(sshd: Sshd, local_node: LocalNode, tmp_path: Path) -> None:
    canary = tmp_path / "canary"
    fence = Fence(RUN, 1, OWNER)

    nodes = SshNodes(Ssh(SshOptions(config=sshd.config)), local_node.bundle, str(local_node.base))
    await nodes.install(sshd.machine)
    await nodes.raise_fence(sshd.machine, fence)
    sent = 0
    # plain words are accepted and take time on a node, so only one in five is tried
    texts = payloads(str(canary))
    plain = [text for text in texts if ARGUMENT.fullmatch(text)]
    for number, text in enumerate([text for text in texts if text not in plain] + plain[::5], 1):
        unit = f"upgrade-cp-01234567-0123456789ab-{number}"
        try:
            await nodes.start(sshd.machine, fence, unit, "print", [text])
        except PlanError:
            continue
        status = await nodes.wait(sshd.machine, unit, 20)
        assert status.output == f"{text}\nto stderr\n"
        sent += 1
    await nodes.close()
    assert sent > 5
    assert not canary.exists()


@pytest.mark.parametrize("by", ["address", "name"])
async def test_no_destination_is_an_option(local_node: LocalNode, tmp_path: Path, by: str) -> None:
    """Ssh itself runs with destinations that look like options, and connects to nobody."""
    canary = tmp_path / "canary"
    empty = tmp_path / "config"
    empty.write_text("Host *\n  ProxyCommand false\n")

    options = SshOptions(config=empty, destination="name" if by == "name" else "address")
    nodes = SshNodes(Ssh(options), local_node.bundle)
    for text in payloads(str(canary))[::10]:
        machine = Machine(text, "10.0.0.1") if by == "name" else Machine("cp1", text)
        with pytest.raises(UpgradeError):
            await nodes.probe(machine, ["host"])
    await nodes.close()
    assert not canary.exists()
