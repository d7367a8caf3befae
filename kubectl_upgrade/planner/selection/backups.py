"""Chooses the backups that a rollback restores.

A backup is named after the first 8 characters of its run's ID and the version that the hop leads to:
`1a2b3c4d-v1.35.4`. It contains the state from before that hop, and has the same name on every control plane.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.run.node_records import Backup
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version

_SUPPORTED = "only the last minor version upgrade can be rolled back, and only while its backups exist"
_SPECIFY_RUN = (
    "to undo an earlier upgrade, specify its run: `kubectl upgrade-cp rollback RUN` (`kubectl upgrade-cp runs` lists "
    "them)"
)


def backups_of(hosts: Mapping[str, Maybe[HostFacts]], names: Sequence[str]) -> dict[str, Maybe[tuple[Backup, ...]]]:
    """The backups on each of these control planes, oldest first."""
    asked = {name: hosts.get(name, Unknown("not probed")) for name in names}
    return {name: host if isinstance(host, Unknown) else host.backups for name, host in asked.items()}


def choose_backups(
    newest: Version, backups_by_node: Mapping[str, Maybe[tuple[Backup, ...]]], short_run_id: str = ""
) -> Mapping[str, Backup]:
    """Choose each control plane's newest backup from before the last upgrade. All must have the same version, and one
    must contain kubeadm's ConfigMaps and add-ons.

    `newest`: the highest version of an API server. `backups_by_node`: each node's backups, oldest first.
    `short_run_id`: undo the upgrade of this run instead. Raises PreflightError if there is nothing to undo, or if a
    control plane has no such backup.
    """
    if not short_run_id:
        _require_upgrade(
            [backup for own in backups_by_node.values() if not isinstance(own, Unknown) for backup in own], newest
        )
    chosen: dict[str, Backup] = {}
    missing: list[str] = []
    for name, own in backups_by_node.items():
        if isinstance(own, Unknown):
            missing.append(f"  {name}: {own.reason}")
            continue
        fitting = [
            backup for backup in own if _precedes_upgrade(backup, newest) and backup.name.startswith(short_run_id)
        ]
        if fitting:
            chosen[name] = fitting[-1]  # the newest
        elif own:
            missing.append(
                f"  {name} has no backup that fits this rollback, only {', '.join(backup.name for backup in own)}"
            )
        else:
            missing.append(f"  {name} has no backup")
    if not missing and not _is_consistent(chosen.values()):
        # The newest backups were made in the middle of an upgrade. Fall back to those of the run that started it,
        # unless the user has named a run. If there are none, keep `chosen`, so that the error below describes it.
        chosen = ({} if short_run_id else _last_consistent_backups(backups_by_node, newest)) or chosen
        missing = [
            f"  {name}: {backup.name} was made between the two steps of a two-step upgrade"
            for name, backup in chosen.items()
            if backup.emulating
        ]
    versions = {version_before(backup) for backup in chosen.values()}
    if missing or len(versions) != 1:
        details = missing or [
            f"  {name}: {backup.name} contains {version_before(backup)}" for name, backup in chosen.items()
        ]
        raise PreflightError(
            f"cannot roll back from {newest}: not every control plane has a backup of the same earlier version:\n"
            + "\n".join(details),
            fix=f"{_SUPPORTED}; to recover a broken cluster, see `kubectl upgrade-cp explain guides/recovery`",
        )
    # only validates: it raises unless the oldest of these backups has kubeadm's ConfigMaps and add-ons on some node
    require_node_with_objects(chosen, [*chosen])
    return chosen


def _is_consistent(backups: Collection[Backup]) -> bool:
    """Whether all backups have the same version, and none was taken while its API server emulated another."""
    return len(set(map(version_before, backups))) == 1 and not any(backup.emulating for backup in backups)


def _last_consistent_backups(
    backups_by_node: Mapping[str, Maybe[tuple[Backup, ...]]], newest: Version
) -> dict[str, Backup]:
    """Node → its backup, from the latest run that backed up all control planes at one version, on its way to the minor
    version of `newest`. Empty if there is no such run.

    For example, a run from v1.34.2 to v1.35.3 is aborted after the first control plane, and a second run continues to
    v1.35.4. The second run's backups contain both v1.34.2 and v1.35.3, so only those of the first can be restored.
    """
    known = [(name, backup) for name, own in backups_by_node.items() if not isinstance(own, Unknown) for backup in own]
    runs: dict[str, dict[str, Backup]] = {}
    for name, backup in sorted(known, key=lambda pair: pair[1].made, reverse=True):
        after = version_after(backup.name)
        if after.line == newest.line and _precedes_upgrade(backup, newest, after):
            runs.setdefault(backup.name, {})[name] = backup
    return next((run for run in runs.values() if len(run) == len(backups_by_node) and _is_consistent(run.values())), {})


def require_node_with_objects(chosen: Mapping[str, Backup], nodes: Sequence[str]) -> str:
    """The first of these control planes whose backup contains kubeadm's ConfigMaps and add-ons from before the upgrade.
    They are the same on all nodes. Raises PreflightError if there is none.
    """
    # if an upgrade took several runs, the backups of the later runs contain partially upgraded objects
    first = min(chosen.values(), key=lambda backup: backup.made).name
    for node in nodes:
        if chosen[node].name == first and chosen[node].objects:
            return node
    raise PreflightError(
        f"cannot roll back: no control plane saved kubeadm's ConfigMaps and add-ons in the backup {first}",
        fix="upgrade to a later patch, which may fix the problem; "
        "to recover a broken cluster, see `kubectl upgrade-cp explain guides/recovery`",
    )


def needed_backups(newest: Version, backups_by_node: Mapping[str, Maybe[tuple[Backup, ...]]]) -> frozenset[str]:
    """Names of the backups that a rollback could currently use, for the last upgrade or for a run given by its id.

    An unreachable control plane may have its part of these backups, so it is assumed to have it.
    """
    known = {name: own for name, own in backups_by_node.items() if not isinstance(own, Unknown)}
    runs = {backup.name[:8] for own in known.values() for backup in own}
    needed: set[str] = set()
    for short_run_id in ("", *runs):
        with suppress(PreflightError):
            needed |= {backup.name for backup in choose_backups(newest, known, short_run_id).values()}
    return frozenset(needed)


def _require_upgrade(backups: Sequence[Backup], newest: Version) -> None:
    """Raise PreflightError unless the last run with backups upgraded a control plane. Runs that only completed an
    upgrade, rollbacks that were aborted, and on-demand backups do not count.

    The hops are examined from the latest to the earliest, until one decides. A hop went from `before`, the oldest API
    server version in its backups, towards `after`, the version in their name. The cluster is now at `newest`.
    """
    # backup name → `before`, latest first
    version_by_backup: dict[str, Version] = {}
    for backup in sorted(backups, key=lambda backup: backup.made, reverse=True):
        version = version_before(backup)
        if version is not None and not backup.on_demand:
            version_by_backup[backup.name] = min(version, version_by_backup.get(backup.name, version))
    for name, before in version_by_backup.items():
        after = version_after(name)
        if before > after == newest:  # a rollback that reached its target
            raise PreflightError(
                f"there is nothing to undo: the last run rolled the control planes back from {before} to {after}",
                fix=f"to upgrade again, run `kubectl upgrade-cp plan`; {_SPECIFY_RUN}",
            )
        # an upgrade that stopped before it changed a control plane, in this hop or an earlier one of its run
        if before == newest < after and not _has_upgraded(name[:8], version_by_backup, newest):
            raise PreflightError(
                f"there is nothing to undo: the control planes are still at {newest}, as they were before the last "
                "upgrade",
                fix=_SPECIFY_RUN,
            )
        if before < after:  # an upgrade, which can be undone
            return


def _has_upgraded(short_run_id: str, version_by_backup: Mapping[str, Version], newest: Version) -> bool:
    """Whether an earlier hop of this run upgraded the cluster to `newest`.

    `version_by_backup`: backup name → the oldest API server version in the backups of that name.
    """
    return any(
        name.startswith(short_run_id) and version_after(name) == newest > before
        for name, before in version_by_backup.items()
    )


def target_of(backups: Mapping[str, Backup]) -> Version:
    """The version of the control planes in these backups."""
    return next(filter(None, map(version_before, backups.values())))


def version_before(backup: Backup) -> Version | None:
    """The version of the API server in the backup; None when it is not known."""
    return image_version(backup.images.get("kube-apiserver", ""))


def version_after(name: str) -> Version:
    """The target version of the hop that made this backup."""
    return Version.parse(name.removesuffix(".partial").partition("-")[2])


def _precedes_upgrade(backup: Backup, newest: Version, after: Version | None = None) -> bool:
    """Whether this is a complete backup from an upgrade to `after`, which defaults to `newest`.

    It must contain a version that is older than `after`, and at most one minor version older than `newest`.
    """
    version = version_before(backup)
    return (
        backup.complete
        and not backup.on_demand
        and version_after(backup.name) == (after or newest)
        and version is not None
        and version < (after or newest)
        and newest.minors_above(version) <= 1
    )
