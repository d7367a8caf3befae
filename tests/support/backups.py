"""Apply a plan with `--backup-to`, and verify the copies."""

from hashlib import sha256
from pathlib import Path

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Event
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.backup_directory import BackupDirectory
from tests.support.operator import Operator

NODES = ("cp1", "cp2", "cp3")


async def apply_with_backups(
    operator: Operator, plan: Plan, folder: Path, events: list[Event] | None = None
) -> History:
    world = simulated_world(operator.model)
    watch = (events if events is not None else []).append
    apply_options = ApplyOptions(
        who="ops@test", watch=watch, stop=Stop(), limits=operator.limits, backup_to=BackupDirectory.at(folder)
    )
    return await execute(world, await preflight(world, plan), apply_options)


def assert_copied(operator: Operator, folder: Path) -> None:
    """Check that the folder holds every node's files, complete and private."""
    (of_run,) = folder.iterdir()
    (name,) = operator.model.nodes["cp1"].backups
    assert of_run.name == f"sample-{name}"
    assert sorted(node.name for node in of_run.iterdir()) == list(NODES)
    for node in NODES:
        files = {file.name: file.read_bytes() for file in (of_run / node).iterdir()}
        assert files == operator.model.nodes[node].backups[name]
        for line in files["SHA256SUMS"].decode().splitlines():
            value, part = line.split()
            assert sha256(files[part]).hexdigest() == value
        assert {file.stat().st_mode & 0o777 for file in (of_run / node).iterdir()} == {0o600}
        assert (of_run / node).stat().st_mode & 0o777 == 0o700
