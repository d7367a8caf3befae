"""Downloads a run's backups from the nodes, and lists those that remain on the nodes."""

from collections.abc import Iterator
from functools import partial

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.retry import retry_ssh
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.host.system import BACKUPS_FOLDER
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.world import BACKUP_SUMS, Fence, Machine, World
from kubectl_upgrade.world.state.backup_directory import NodeBackup


def backs_up(stage: Stage) -> bool:
    """Does the stage back up nodes?"""
    return bool(stage.steps_of(BackupEtcd))


def backup_directories(plan: Plan, past: JournalState, run: str) -> Iterator[tuple[str, str]]:
    """For each hop that left backups on nodes: their directory, and the names of these nodes."""
    for hop in plan.hops:
        names = [target.name for stage in hop.stages for target in _saved(plan, hop, stage, past)]
        if names:
            yield f"{BACKUPS_FOLDER}/{run[:8]}-{hop.to}", ", ".join(dict.fromkeys(names))


def kept_backups(plan: Plan, past: JournalState, run: str) -> Iterator[str]:
    """One line for each hop that left backups on nodes."""
    for directory, nodes in backup_directories(plan, past, run):
        yield (
            f"backups of etcd and /etc/kubernetes stay on {nodes}: {directory} on each; "
            "they hold every Secret of the cluster; `kubectl upgrade-cp backups` lists and deletes them"
        )


def _saved(plan: Plan, hop: Hop, stage: Stage, past: JournalState) -> Iterator[ControlPlane]:
    """Control planes of the stage whose backup is done, according to the journal."""
    names = {planned.name for planned in stage.steps if isinstance(planned.step, BackupEtcd)}
    for target in targets_of(plan, hop, stage):
        subject = str(StageTarget(hop, stage, target))
        done = subject in past.targets_done or any(f"{subject}/{name}" in past.steps_done for name in names)
        if names and done and isinstance(target, ControlPlane):
            yield target


async def fetch_backups(run: Run, hop: Hop, stage: Stage) -> None:
    """Download the stage's backups to the --backup-to directory, if there is one. Complete copies are skipped."""
    if run.backup_to is None:
        return
    for target in targets_of(run.plan, hop, stage):
        if isinstance(target, ControlPlane):
            local = run.backup_to.of(run.plan.cluster.name, run.short_id, str(hop.to), target.name)
            if not local.complete:
                await download_backup(run.world, machine(target), run.fence, str(hop.to), local)
            run.note(f"{target.name}: backup saved in {local.folder}; it contains every Secret of the cluster")


async def download_backup(world: World, source: Machine, fence: Fence, version: str, local: NodeBackup) -> None:
    """Copy one node's backup, and verify its checksums. `version` selects it, as in `Nodes.fetch`."""

    async def fetch(name: str) -> str:
        copy = partial(world.nodes.fetch, source, fence, version, name, local.new(name))
        return await retry_ssh(world.clock, copy)

    local.make()
    await fetch(BACKUP_SUMS)
    for name, wanted in local.sums().items():
        checksum = await fetch(name)
        if checksum != wanted:
            raise StepError(
                f"{source.name}: the downloaded {name} has sha256 {checksum}, but the node recorded {wanted}",
                fix="check the node's disk and the backup on it, then run apply again to retry the download",
            )
    local.keep()
