"""Commands that have seen the nodes save them for a repair without the API."""

import asyncio

import pytest

from kubectl_upgrade.cli.flags.planning import requested_version
from kubectl_upgrade.cli.planning.run_checks import checked_upgrade
from kubectl_upgrade.cli.policy.choices import Choices
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.operations.save_backup import OnDemandBackup
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.local_clues import with_known_nodes
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import KnownNodes
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from tests.repair.model import CA

COMMANDS = {
    "plan": lambda world: checked_upgrade(world, Choices(requested_version("", ""), Options(), "auto")),
    "backups save": lambda world: OnDemandBackup(world=world, keep=1, copy_to=None, stop=Stop(), notify=print).save(),
}


@pytest.mark.parametrize("command", COMMANDS)
def test_a_repair_knows_the_nodes_that_a_command_has_seen(command, tmp_path, monkeypatch):
    async def run():
        await COMMANDS[command](simulated_world(sample(control_planes=3, workers=1), folder))

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    folder = Folder(0)
    loop.run(run())
    ((ca_hash, nodes),) = folder.nodes.items()
    asyncio.run(DirectoryState(default_root()).remember_nodes(ca_hash, nodes))
    leads = Leads(name="prod", ca_hashes=frozenset({ca_hash}))
    known = with_known_nodes(leads)
    assert [[one.name for one in role] for role in (known.control_planes, known.workers)] == [
        ["cp1", "cp2", "cp3"],
        ["w1"],
    ]
    assert with_known_nodes(Leads(name="other", ca_hashes=frozenset({CA}))).control_planes == ()
    next(default_root().iterdir()).write_text("[")
    assert with_known_nodes(leads) == leads


def test_a_state_directory_that_cannot_be_written_is_no_error(tmp_path):
    (tmp_path / "file").touch()
    state = DirectoryState(tmp_path / "file/state")
    asyncio.run(state.remember_nodes(CA, KnownNodes((), ())))
    assert state.remembered_nodes(CA) is None
