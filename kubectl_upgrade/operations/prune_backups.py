"""Chooses the backups that `backups prune` deletes, and says what would be lost with them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime

from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.run.node_records import RepairCopy
from kubectl_upgrade.operations.stored_backups import FoundBackups, StoredBackup

_DAY = 86400


@dataclass(frozen=True, slots=True)
class Pruning:
    """What one call of `backups prune` would delete."""

    backups: Sequence[StoredBackup]
    repair_copies: Sequence[tuple[str, RepairCopy]] = ()
    """each with its control plane"""
    spared: Sequence[StoredBackup] = ()
    """on-demand backups that stay because the user has selected them neither by name nor by age"""

    @property
    def names(self) -> set[str]:
        return {backup.name for backup in self.backups} | {copy.name for _, copy in self.repair_copies}


def choose_pruning(stored: FoundBackups, names: Sequence[str], older_than_days: int | None, now: datetime) -> Pruning:
    """Select by age or by name. Without either, select the backups of runs that no rollback needs."""
    if older_than_days is not None:
        return Pruning([backup for backup in stored.backups if now.timestamp() - backup.made >= older_than_days * _DAY])
    if names:
        copies = [(node, copy) for node, copy in stored.repair_copies if copy.name in names]
        copy_names = {copy.name for _, copy in copies}
        return Pruning(_find_by_name(stored, [name for name in names if name not in copy_names]), copies)
    spared = [
        backup for backup in stored.backups if backup.on_demand and any(part.complete for part in backup.parts.values())
    ]
    return Pruning([backup for backup in stored.backups if not backup.needed and backup not in spared], spared=spared)


def _find_by_name(stored: FoundBackups, names: Sequence[str]) -> list[StoredBackup]:
    """The backups with these names, or of these runs. Raises UsageError if a name matches no backup."""
    chosen = []
    for name in names:
        matching = [
            backup
            for backup in stored.backups
            if name == backup.name or ("-" not in name and backup.name[:8] == name[:8])
        ]
        if not matching:
            where = "reachable " if stored.unknown else ""
            known = dict.fromkeys(
                [*(backup.name for backup in stored.backups), *(copy.name for _, copy in stored.repair_copies)]
            )
            raise UsageError(
                f"no {where}control plane has a backup {name}", fix=f"available backups: {', '.join(known) or 'none'}"
            )
        chosen += [backup for backup in matching if backup not in chosen]
    return chosen


def describe_losses(stored: FoundBackups, chosen: Sequence[StoredBackup]) -> Iterator[str]:
    """Warnings about what will no longer be possible without these backups."""
    kept = [backup for backup in stored.backups if backup not in chosen]
    for rollback in dict.fromkeys(backup.rollback for backup in chosen if backup.needed):
        if rollback is not None and rollback not in [backup.rollback for backup in kept if backup.needed]:
            yield f"Without them, you cannot roll back from {rollback[0]} to {rollback[1]}."
    if not any(backup.complete for backup in kept):
        where = " on the reachable control planes" if stored.unknown else ""
        yield f"No backup will be left{where} for disaster recovery."
