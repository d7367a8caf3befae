"""Lists and deletes the backups on control planes, and determines which of them a rollback needs."""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import batched

from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, run_limited
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.facts.certificates import CA_PATH, ca_hash
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.read import read_apiserver_versions
from kubectl_upgrade.facts.probe_hosts import probe_nodes
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.run.node_records import Backup, RepairCopy
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.standalone_actions import open_node, release_node, require_no_run
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planner.selection.backups import needed_backups, version_after, version_before
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Machine, World

# the maximum number of arguments that the helper on a node accepts
_AT_ONCE = 10
_LIMIT_SECONDS = 600


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBackup:
    """The backup that one run or one `backups save` created. It has a part on each control plane."""

    name: str
    parts: Mapping[str, Backup]
    """by control plane"""
    needed: bool
    """a rollback would currently use it, or the run that created it is unfinished"""

    @property
    def rollback(self) -> tuple[Version, Version] | None:
        """The versions that it can roll back from and to; None if it is not from an upgrade, or is incomplete."""
        before = min(filter(None, map(version_before, self.parts.values())), default=None)
        after = version_after(self.name)
        return None if self.on_demand or before is None or before >= after else (after, before)

    @property
    def on_demand(self) -> bool:
        return any(part.on_demand for part in self.parts.values())

    @property
    def made(self) -> int:
        """The Unix time at which its last part was created, by that node's clock."""
        return max(part.made for part in self.parts.values())

    @property
    def kib(self) -> int:
        return sum(part.kib for part in self.parts.values())

    @property
    def complete(self) -> bool:
        return all(part.complete for part in self.parts.values())


@dataclass(frozen=True, slots=True, kw_only=True)
class FoundBackups:
    """All backups in the cluster, as far as they are known."""

    backups: tuple[StoredBackup, ...]
    """the newest first"""
    repair_copies: tuple[tuple[str, RepairCopy], ...]
    """each with its control plane, the newest first"""
    unknown: Mapping[str, str]
    """control plane → why its backups could not be listed"""
    machines: Mapping[str, Machine]
    """by control plane"""
    ca_hash: str


async def find_backups(world: World) -> FoundBackups:
    """List the backups on every control plane. Raises ApiError if the API server is unreachable."""
    cluster = world.cluster
    held = await retry_api(world.clock, lambda: lock.holder(cluster), PREFLIGHT_RETRY_SECONDS)
    nodes = [node for node in await read_nodes(cluster) if node.control_plane]
    cluster_ca = ca_hash(await cluster.get(CA_PATH))
    newest = max(await read_apiserver_versions(cluster), default=None)
    hosts = await probe_nodes(world, nodes, ("identity", "backups", "repair-copies"))
    backups_by_node = {name: _backups(name, host, cluster_ca) for name, host in hosts.items()}
    known = {name: own for name, own in backups_by_node.items() if not isinstance(own, Unknown)}
    names = dict.fromkeys(backup.name for own in known.values() for backup in own)
    # without the current version, keep every backup: a rollback might need any of them
    needed = frozenset(names) if newest is None else needed_backups(newest, backups_by_node)
    backups = [
        StoredBackup(
            name=name,
            parts={node: part for node, own in known.items() for part in own if part.name == name},
            needed=name in needed or (held is not None and name[:8] == held.run[:8]),
        )
        for name in names
    ]
    unknown = {name: own.reason for name, own in backups_by_node.items() if isinstance(own, Unknown)}
    copies = {name: host.repair_copies for name, host in hosts.items() if name in known and isinstance(host, HostFacts)}
    unknown |= {
        name: f"the copies of repairs: {own.reason}" for name, own in copies.items() if isinstance(own, Unknown)
    }
    listed = [(name, copy) for name, own in copies.items() if not isinstance(own, Unknown) for copy in own]
    return FoundBackups(
        backups=tuple(sorted(backups, key=lambda backup: backup.made, reverse=True)),
        repair_copies=tuple(sorted(listed, key=lambda pair: pair[1].made, reverse=True)),
        unknown=unknown,
        machines={node.name: Machine(node.name, node.internal_ip) for node in nodes},
        ca_hash=cluster_ca,
    )


def _backups(name: str, host: Maybe[HostFacts], cluster_ca: str) -> Maybe[tuple[Backup, ...]]:
    """The backups on a control plane; Unknown if it is unreachable, or if another machine has its address."""
    if isinstance(host, Unknown):
        return host
    if isinstance(host.identity, Unknown):
        return host.identity
    why = host.identity.mismatch(name, cluster_ca)
    return Unknown(f"a different machine responds at its address: {why}") if why else host.backups


async def delete_backups(
    world: World, stored: FoundBackups, names: Collection[str], stop: Stop, notify: Callable[[str], None]
) -> None:
    """Delete these backups and copies of repairs. Raises LockedError if a run holds the lock or has fenced a node."""
    await require_no_run(world)
    stop.finishes_step = True
    chosen = [backup for backup in stored.backups if backup.name in names]
    parts = {node: [backup.name for backup in chosen if node in backup.parts] for node in stored.machines}
    for owner, name in dict.fromkeys((owner, copy.name) for owner, copy in stored.repair_copies if copy.name in names):
        parts[owner].append(name)

    async def delete(node: str) -> None:
        machine = stored.machines[node]
        opened = await open_node(world, machine, stored.ca_hash, stop)
        try:
            for some in batched(parts[node], _AT_ONCE, strict=False):
                if stop.reason:
                    raise StoppedError(f"{node}: {stop.reason}", fix=f"run {stop.command} again to delete the others")
                # an interrupted call is only resumed by a call for the same backups
                step_id = StepId("backups", "delete", node, ",".join(some))
                action = Action("remove-backups", some, _LIMIT_SECONDS)
                await opened.act(step_id, action, partial(_progress, notify, node))
        finally:
            await release_node(world, machine, notify)

    await run_limited(delete, [node for node, own in parts.items() if own])


def _progress(notify: Callable[[str], None], node: str, line: str) -> None:
    notify(f"{node}: {line}")
