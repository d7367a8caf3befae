"""`backups`: list the backups on control planes, save one, or delete them."""

import sys
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.cli.completion import kept_runs
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.terminal.output import Output, OutputFlag, notify, write_data
from kubectl_upgrade.cli.terminal.signals import ask, wait_for
from kubectl_upgrade.cli.terminal.tables import write_table
from kubectl_upgrade.model.errors import AccessError, StoppedError, UsageError
from kubectl_upgrade.text.formatting import duration, several

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.model.run.node_records import Backup, RepairCopy
    from kubectl_upgrade.model.versions import Version
    from kubectl_upgrade.operations.stored_backups import FoundBackups, StoredBackup
    from kubectl_upgrade.world import Json, World

# A node reports the details of only its newest 100 on-demand backups, and those include ones that are never rotated.
_MAX_KEEP = 50
_COLUMNS = ("BACKUP", "ROLLBACK", "NEEDED", "NODES", "AGE", "SIZE")
_COPY_COLUMNS = ("KEPT BY A REPAIR", "NODE", "AGE", "SIZE", "PATH")


Action = Literal["list", "save", "prune"]


@with_connection_flags
def backups(
    action: Annotated[
        Action, typer.Argument(metavar="ACTION", help="list; save to take a backup now; or prune to delete backups.")
    ] = "list",
    names: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="BACKUP|RUN",
            autocompletion=kept_runs,
            help="With prune: delete these backups, or all backups of a run. Default: all that no rollback needs, "
            "except on-demand backups and the copies that repairs have kept.",
            show_default=False,
        ),
    ] = None,
    *,
    connection: Connection,
    output: OutputFlag = "text",
    keep: Annotated[
        int | None,
        typer.Option(
            "--keep",
            min=1,
            max=_MAX_KEEP,
            metavar="N",
            help="With save: delete all but the N newest backups that `backups save` has taken, on each node and in "
            "DIR.  [default: keep all]",
        ),
    ] = None,
    backup_to: Annotated[
        Path | None, typer.Option("--backup-to", metavar="DIR", help="With save: also copy the backup to DIR.")
    ] = None,
    older: Annotated[
        int | None,
        typer.Option(
            "--older-than",
            min=0,
            metavar="DAYS",
            help="With prune: delete all backups older than this, even if a rollback needs them. 0 deletes all.",
        ),
    ] = None,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="With prune: do not ask for confirmation. Required without a terminal.")
    ] = False,
) -> None:
    """List, save or delete the backups on control planes. They contain every Secret of the cluster.

    The NEEDED column shows whether `rollback` would currently use a backup. Nothing is saved or deleted while a run
    holds the cluster's lock. The data and keys that a repair has replaced are listed too, and are deleted only by name.

    `backups save` never prompts, so it can run on a schedule. It exits with code 0 only if every control plane has a
    new, verified backup. It deletes older backups only with --keep.
    """
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.operations.stored_backups import find_backups

    if action != "prune" and (names or older is not None):
        raise UsageError(
            f"`backups {action}` does not take names or --older-than",
            fix="to delete backups, run: kubectl upgrade-cp backups prune",
        )
    if action == "save":
        _save(connection, keep, backup_to, output)
        return
    if keep is not None or backup_to is not None:
        raise UsageError(
            f"`backups {action}` does not take --keep or --backup-to",
            fix="to take a backup, run: kubectl upgrade-cp backups save",
        )
    if action == "list":
        world = connection.world()
        _print(wait_for(world, find_backups(world)), output, world.clock.now())
        return
    if names and older is not None:
        raise UsageError("--older-than cannot be combined with names of backups", fix="pass only one of the two")
    if not yes and not sys.stdin.isatty():
        raise UsageError("there is no terminal to ask for confirmation", fix="add --yes")
    world, stop = connection.world(), Stop(command="backups prune")
    wait_for(world, prune(world, names or (), older, stop, _yes if yes else ask), stop)


def _save(connection: Connection, keep: int | None, backup_to: Path | None, output: Output) -> None:
    from kubectl_upgrade.cli.views.saved_backup import save
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.operations.save_backup import OnDemandBackup
    from kubectl_upgrade.world.state.backup_directory import BackupDirectory

    directory = BackupDirectory.at(backup_to) if backup_to is not None else None
    world, stop = connection.world(), Stop(command="backups save", sigterm_exits_143=True)
    backup = OnDemandBackup(world=world, keep=keep, copy_to=directory, stop=stop, notify=notify)
    wait_for(world, save(backup, output), stop)


async def _yes(_: str) -> str:
    return "yes"


async def prune(
    world: World, names: Sequence[str], older: int | None, stop: Stop, answer: Callable[[str], Awaitable[str]]
) -> None:
    """Select backups, explain what deleting them would lose, ask for confirmation, and delete them.

    Raises AccessError if a control plane is unreachable. Its backups are then unknown, and are kept.
    """
    from kubectl_upgrade.operations.prune_backups import choose_pruning
    from kubectl_upgrade.operations.standalone_actions import require_no_run
    from kubectl_upgrade.operations.stored_backups import delete_backups, find_backups

    await require_no_run(world)
    inventory, now = await find_backups(world), world.clock.now()
    pruning = choose_pruning(inventory, names, older, now)
    if not names and inventory.repair_copies:
        notify("keeping what repairs have replaced; to delete that, pass the names that `backups` lists")
    if pruning.spared:
        spared = several(len(pruning.spared), "on-demand backup")
        notify(f"keeping {spared}; to delete those, pass names or --older-than")
    if doomed := pruning.names:
        _show_chosen(inventory, pruning.backups, pruning.repair_copies, now)
        if await answer(f"Type `yes` to permanently delete {several(len(doomed), 'backup')}: ") != "yes":
            raise StoppedError("not confirmed; nothing was deleted", resumable=False)
        await delete_backups(world, inventory, doomed, stop, notify)
    else:
        notify("there is nothing to delete")
    if inventory.unknown:
        reasons = "".join(f"\n  {name}: {why}" for name, why in inventory.unknown.items())
        raise AccessError(
            f"could not list the backups on {several(len(inventory.unknown), 'control plane')}, so they were not "
            f"deleted:{reasons}",
            fix="run the command again when these nodes are reachable",
        )


def _show_chosen(
    inventory: FoundBackups, chosen: Sequence[StoredBackup], copies: Sequence[tuple[str, RepairCopy]], now: datetime
) -> None:
    from kubectl_upgrade.operations.prune_backups import describe_losses

    if chosen:
        write_table([_COLUMNS, *(_row(backup, now) for backup in chosen)])
        for line in describe_losses(inventory, chosen):
            notify(line)
    _print_copies(copies, now)
    if any(copy.name.startswith("repair-etcd-") for _, copy in copies):
        notify("Objects that only etcd's old data contains cannot be recovered afterwards.")


def _print(inventory: FoundBackups, output: Output, now: datetime) -> None:
    if output != "text":
        write_data(_data(inventory), output)
        return
    rows = [_row(backup, now) for backup in inventory.backups]
    rows += [("unknown", "unknown", "unknown", name, "", "") for name in inventory.unknown]
    if rows:
        write_table([_COLUMNS, *rows])
    else:
        notify("no control plane has a backup")
    _print_copies(inventory.repair_copies, now)
    if inventory.repair_copies:
        notify("These contain Secrets or keys. To delete one, run: kubectl upgrade-cp backups prune NAME")
    for name, why in inventory.unknown.items():
        notify(f"{name}: cannot list its backups: {why}")


def _print_copies(copies: Sequence[tuple[str, RepairCopy]], now: datetime) -> None:
    if copies:
        write_table(
            [_COPY_COLUMNS, *((copy.name, node, *_age_and_size(copy, now), copy.path) for node, copy in copies)]
        )


def _age_and_size(saved: StoredBackup | RepairCopy, now: datetime) -> tuple[str, str]:
    return duration(max(0, now.timestamp() - saved.made)), f"{-(-saved.kib // 1024)} MiB"


def _made_and_bytes(saved: Backup | RepairCopy) -> Json:
    return {"madeAt": datetime.fromtimestamp(saved.made, UTC).isoformat(timespec="seconds"), "bytes": saved.kib * 1024}


def _rollback_cell(backup: StoredBackup) -> str:
    if backup.rollback:
        return "{} to {}".format(*backup.rollback)
    return "none (on demand)" if backup.on_demand else "none"


def _row(backup: StoredBackup, now: datetime) -> tuple[str, ...]:
    return (
        backup.name,
        _rollback_cell(backup),
        "yes" if backup.needed else "no",
        ", ".join(backup.parts),
        *_age_and_size(backup, now),
    )


def _versions(from_: Version, to: Version) -> Json:
    return {"from": str(from_), "to": str(to)}


def _data(inventory: FoundBackups) -> Json:
    """The backups as data, for JSON and YAML output."""
    return {
        "backups": [
            {
                "name": backup.name,
                "complete": backup.complete,
                "needed": backup.needed,
                "onDemand": backup.on_demand,
                "rollback": _versions(*backup.rollback) if backup.rollback else None,
                "nodes": [{"name": name, **_made_and_bytes(part)} for name, part in backup.parts.items()],
            }
            for backup in inventory.backups
        ],
        "repairCopies": [
            {"name": copy.name, "node": node, "path": copy.path, **_made_and_bytes(copy)}
            for node, copy in inventory.repair_copies
        ],
        "unknown": [{"node": name, "reason": why} for name, why in inventory.unknown.items()],
    }
