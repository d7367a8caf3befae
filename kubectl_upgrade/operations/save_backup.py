"""Backs up every control plane outside a run, for `backups save`.

A node watches its API server during the backup, and ends the backup if it causes an overload. If that leaves no backup
at all, one node takes an *unwatched* backup as a last resort, without that protection.
"""

import secrets
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from kubectl_upgrade.decisions.failed_logins import FailedLogin
from kubectl_upgrade.engine.handlers.backups import download_backup
from kubectl_upgrade.engine.remote.actions import WorkEndedError
from kubectl_upgrade.engine.remote.load_guard import LoadGuard
from kubectl_upgrade.engine.remote.member_health import MemberHealth, read_member_health
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, run_limited, until
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.facts.certificates import CA_PATH, ca_hash
from kubectl_upgrade.facts.gather import read_kubeadm_config
from kubectl_upgrade.facts.nodes import known_nodes, read_nodes
from kubectl_upgrade.facts.pods.read import read_apiserver_versions
from kubectl_upgrade.facts.probe_hosts import probe_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import NodeUnreachableError, PreflightError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import NAMESPACE
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.standalone_actions import FENCE, OpenNode, open_node, release_node, require_no_run
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.steps.components.etcd import on_demand_backup
from kubectl_upgrade.world import Cluster, Machine, World
from kubectl_upgrade.world.pending import track_wait
from kubectl_upgrade.world.state.backup_directory import BackupDirectory
from kubectl_upgrade.world.state.backup_rotation import rotated_copy

_RECOVERY_SECONDS = 120


@dataclass(slots=True)
class NodeResult:
    """The result on one control plane. If only the download fails, it is `saved` and has an `error`."""

    saved: bool = False
    not_saved: list[str] = field(default_factory=list)
    """the parts that the backup lacks"""
    unwatched: bool = False
    """it was asked for the backup of last resort. The `error` that led to that is kept"""
    copy: Path | None = None
    error: UpgradeError | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class _Source:
    """The cluster that is backed up."""

    name: str
    uid: str
    ca_hash: str
    version: Version
    """of the oldest API server, so that the backup's name never looks like that of an upgrade"""
    nodes: tuple[NodeObject, ...]

    @property
    def control_planes(self) -> list[NodeObject]:
        return [node for node in self.nodes if node.control_plane]


async def _read_source(cluster: Cluster) -> _Source:
    config = await read_kubeadm_config(cluster)
    versions = await read_apiserver_versions(cluster)
    return _Source(
        name=config.cluster_name,
        uid=(await cluster.get(NAMESPACE))["metadata"]["uid"],
        ca_hash=ca_hash(await cluster.get(CA_PATH)),
        version=min(versions, default=config.kubernetes_version),
        nodes=await read_nodes(cluster),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class OnDemandBackup:
    """One backup. It takes no lock, so a client that is killed leaves nothing that blocks another command."""

    world: World
    keep: int | None
    """how many backups remain on each node and in `copy_to`; None for all"""
    copy_to: BackupDirectory | None
    stop: Stop
    notify: Callable[[str], None]
    id: str = field(default_factory=lambda: secrets.token_hex(4))
    results: dict[str, NodeResult] = field(default_factory=dict)
    """by control plane"""
    _opened: dict[str, OpenNode] = field(default_factory=dict, init=False)
    _guard: LoadGuard = field(default_factory=LoadGuard, init=False)

    async def save(self) -> str:
        """Back up one node at a time, also if some fail, and return the backup's name. LockedError during a run."""
        await require_no_run(self.world)
        source = await retry_api(self.world.clock, partial(_read_source, self.world.cluster), PREFLIGHT_RETRY_SECONDS)
        if not source.control_planes:
            raise PreflightError(
                "cannot take a backup: no Node has the label node-role.kubernetes.io/control-plane",
                fix="check the context and the labels: kubectl get nodes --show-labels",
            )
        await self.world.state.remember_nodes(source.ca_hash, known_nodes(source.nodes))
        self.stop.finishes_step = True
        self.results.update({node.name: NodeResult() for node in source.control_planes})
        self.notify(f"saving the backup {self._name(source)} on {', '.join(self.results)}")
        await run_limited(partial(self._open, source), source.control_planes)
        await self._back_up_all(source)
        for node, result in self.results.items():
            if result.saved and self.copy_to is not None:
                with self._recording_error(node):
                    result.copy = await self._download(source, self._opened[node], self.copy_to)
        await run_limited(self._release, self._opened.values())
        return self._name(source)

    def _name(self, source: _Source) -> str:
        return f"{self.id}-{source.version}"

    @contextmanager
    def _recording_error(self, node: str) -> Iterator[None]:
        try:
            yield
        except UpgradeError as error:
            self.results[node].error = error

    async def _open(self, source: _Source, node: NodeObject) -> None:
        with self._recording_error(node.name):
            # validates the node's address, and does not wait minutes for a node that is down
            host = (await probe_nodes(self.world, [node], ("identity",)))[node.name]
            if isinstance(host, Unknown):
                fix = host.error.fix if isinstance(host, FailedLogin) else "check that the node is up and accepts ssh"
                raise NodeUnreachableError(host.reason, fix)
            machine = Machine(node.name, node.internal_ip)
            self._opened[node.name] = await open_node(self.world, machine, source.ca_hash, self.stop, self._guard)

    async def _health(self) -> dict[str, MemberHealth]:
        machines = [opened.machine for opened in self._opened.values()]
        return await read_member_health(self.world.nodes, self.world.clock, machines)

    def _best_first(self, health: Mapping[str, MemberHealth]) -> list[OpenNode]:
        """Return the nodes in the order of their backups: etcd's followers, its leader, then the unhealthy ones.

        The backup of an unhealthy node may hang.
        """

        def rank(name: str) -> tuple[bool, int, bool, str]:
            return not health[name].reachable, len(health[name].problems), health[name].is_leader, name

        return [self._opened[name] for name in sorted(health, key=rank)]

    async def _back_up_all(self, source: _Source) -> None:
        action = on_demand_backup(source.version, self.id, self.keep or "all")
        before = await self._health()
        for opened in self._best_first(before):
            await self._back_up(opened, action, "save")
        if self._guard.gave_up and not any(result.saved for result in self.results.values()):
            try:
                await self._back_up_unwatched(action, before)
            except (StepError, StoppedError) as error:
                self.notify(f"no backup is taken as a last resort: {error.message}")

    async def _back_up_unwatched(self, action: Action, before: Mapping[str, MemberHealth]) -> None:
        """Take the backup of last resort on the healthiest node.

        It may take that etcd member down, so every member must first be as healthy as it was `before` the backups.
        """
        health = dict(before)

        async def new_problem() -> str | None:
            self._require_no_stop()
            health.update(await self._health())
            return next(filter(None, (health[name].new_problem(before[name]) for name in before)), None)

        what = "every control plane to be as healthy as before the backup"
        with track_wait(f"waiting for {what}", _RECOVERY_SECONDS, routine=True):
            await until(self.world.clock, what, _RECOVERY_SECONDS, new_problem, every_seconds=3)
        opened = replace(self._best_first(health)[0], guard=None)
        self._progress(opened.machine.name, "no node has saved the backup, so taking it even if the API slows down")
        result = self.results[opened.machine.name]
        result.unwatched = True
        if not isinstance(result.error, WorkEndedError):  # its error says that the backup was not started
            result.error = StepError(self._guard.gave_up)
        await self._back_up(opened, replace(action, args=(*action.args, "unwatched")), "save-unwatched")

    async def _back_up(self, opened: OpenNode, action: Action, stage: str) -> None:
        node = opened.machine.name
        result = self.results[node]
        with self._recording_error(node), track_wait(f"backing up {node}", action.limit_seconds, routine=True):
            self._require_no_stop()
            output = await opened.act(StepId("backups", stage, node, self.id), action, partial(self._progress, node))
            result.saved, result.not_saved = True, Tag.NOT_SAVED.texts(output.splitlines())

    async def _release(self, opened: OpenNode) -> None:
        if not isinstance(self.results[opened.machine.name].error, NodeUnreachableError):
            await release_node(self.world, opened.machine, self.notify)

    async def _download(self, source: _Source, opened: OpenNode, directory: BackupDirectory) -> Path:
        self._require_no_stop()
        node = opened.machine.name
        local = directory.of(source.name, self.id, str(source.version), node)
        with (
            track_wait(f"downloading the backup of {node}", None, routine=True),
            rotated_copy(local, source.uid, self.keep, partial(self._progress, node)),
        ):
            await opened.fenced(partial(download_backup, self.world, opened.machine, FENCE, self._name(source), local))
        self._progress(node, f"copied and verified: {local.folder}")
        return local.folder

    def _require_no_stop(self) -> None:
        if self.stop.reason:
            raise StoppedError(self.stop.reason)

    def _progress(self, node: str, line: str) -> None:
        self.notify(f"{node}: {line}")
