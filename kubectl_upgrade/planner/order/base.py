"""The stages and steps that the plans of upgrades, rollbacks and maintenance share.

A *hop* takes the cluster to one version, in *stages* that each run a list of *steps* on some nodes. An *order* builds
the stages of one hop; each kind of hop has a subclass of `BaseOrder`. `_worker` lists the steps of a worker.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Literal, Self

from kubectl_upgrade.decisions.kept_settings import Names
from kubectl_upgrade.decisions.wait_limit import DRAIN_SECONDS
from kubectl_upgrade.model.cluster.nodes import needs_drain
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool, PoolNode, kubelets_of
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import PARALLEL, PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.options import LabelPool, PoolOptions, drain_cap_seconds
from kubectl_upgrade.planner.pools.label_pools import limits_of
from kubectl_upgrade.planner.pools.workers import pool_stages
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from kubectl_upgrade.steps.components.kubelet import (
    CleanKubeletFlags,
    PrepareKubelet,
    ReplaceKubelet,
    RestartKubelet,
    flags_left,
)
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.run_label import MarkNode, UnmarkNode
from kubectl_upgrade.steps.software.binaries import (
    FetchPackages,
    InstallKubeadm,
    InstallKubelet,
    PullImages,
    TryKubelet,
)
from kubectl_upgrade.steps.waits import (
    KUBE_PROXY_NODES_AWAITED,
    WaitAddOns,
    WaitControlPlane,
    WaitEtcd,
    WaitKubeletConfigAccess,
    WaitNode,
)

# The minimum number of workers that prepare at the same time, which applies to small clusters.
_MIN_AT_ONCE = 2


def only_if(wanted: object, *steps: Step) -> tuple[PlannedStep, ...]:
    """Return these steps if `wanted` is true, and otherwise none. A stage without steps is omitted from the plan."""
    return planned_steps(*steps) if wanted else ()


def with_node_marks(*steps: Step) -> tuple[Step, ...]:
    """Wrap steps in mark-node and unmark-node, which label the node while they run."""
    return (MarkNode(), *steps, UnmarkNode())


def add_ons_seconds(nodes: int) -> int:
    """The timeout of wait-add-ons in a cluster of this size."""
    return 600 + 15 * min(nodes, KUBE_PROXY_NODES_AWAITED)


def at_once(nodes: int) -> int:
    """How many workers prepare at the same time in a cluster of this size."""
    return max(_MIN_AT_ONCE, min(PARALLEL, nodes // 10))


def on_all_nodes(name: str, nodes: int, steps: tuple[PlannedStep, ...]) -> Stage:
    """A stage of non-disruptive steps for a cluster of this size, whose workers run them in parallel."""
    return Stage(stage=name, targets="all", workers_in_parallel=True, workers_at_once=at_once(nodes), steps=steps)


@dataclass(frozen=True, slots=True, kw_only=True)
class BaseOrder:
    """The inputs of one hop, and the stages and steps that several kinds of hop use."""

    from_: Version
    to: Version
    stacked_etcd: bool
    members: int
    """number of etcd members"""
    ignored: Mapping[str, tuple[str, ...]]
    """node → preflight errors of kubeadm that steps ignore there because of a waiver"""
    max_unavailable: str
    drain_seconds: int | None
    """a fixed timeout; None for the default, which pods can extend"""
    pool_options: PoolOptions
    label_pools: tuple[LabelPool, ...] = ()
    one_restart: bool
    """replace each control plane together with its kubelet; otherwise kubeadm replaces the static pods one at a time,
    and the kubelets follow
    """
    kubelet_via_endpoint: bool
    """let kubelets of control planes use the cluster's endpoint while kubeadm runs"""
    trial: bool
    """start the new components on a copy of the data before anything changes"""
    settings: Mapping[str, Names] = field(default_factory=dict)
    """node → its settings that kubeadm would overwrite"""
    nodes: int
    """number of nodes in the cluster; kube-proxy rolls out one node at a time, so this determines its timeout"""
    surge: bool = False
    """drains replace the only pod of some Deployments with a rolling restart"""
    drains_all: bool = False
    """drain every node of the hop, even if its kubelet keeps its minor version"""
    undrained: frozenset[str] = frozenset()
    """nodes whose kubelets are upgraded under running pods: all control planes or none, and whole pools"""

    @property
    def _is_rollback(self) -> bool:
        return self.to < self.from_

    def _drains(self, control_planes: tuple[ControlPlane, ...]) -> bool:
        """Whether this hop drains the control plane nodes."""
        new_minor = any(needs_drain(node.versions.kubelet, self.to) for node in control_planes)
        return self._must_drain(control_planes, new_minor=new_minor)

    def _must_drain(self, nodes: Sequence[ControlPlane | PoolNode], *, new_minor: bool) -> bool:
        """Whether these nodes are drained. `new_minor`: their kubelets change to another minor version.

        restart_drains.py later adds the drains that depend on a node's pods.
        """
        return self.drains_all or (new_minor and not self.skips_drains(nodes))

    def skips_drains(self, nodes: Iterable[ControlPlane | PoolNode]) -> bool:
        """Whether `--no-drain` applies to these nodes."""
        return any(node.name in self.undrained for node in nodes)

    def _keep_settings_stages(
        self, nodes: tuple[str, ...], dropped_gates: Mapping[str, tuple[str, ...]] | None = None
    ) -> Iterator[Stage]:
        """Stages that save the settings which kubeadm would overwrite. Nodes with the same settings share a stage."""
        alike = defaultdict[Names, list[str]](list)
        for node in nodes:
            feature_gates = dropped_gates.get(node, ()) if dropped_gates else ()
            settings = self.settings.get(node, Names(()))._replace(dropped_gates=feature_gates)
            if any(settings):
                alike[settings].append(node)
        for number, (settings, nodes_alike) in enumerate(alike.items(), 1):
            yield Stage(
                stage="keep-settings" if number == 1 else f"keep-settings-{number}",
                targets=tuple(nodes_alike),
                workers_in_parallel=True,
                steps=planned_steps(
                    KeepSettings(
                        settings=settings.kept,
                        lost=settings.lost,
                        dropped_gates=settings.dropped_gates,
                        regenerated=settings.regenerated,
                    )
                ),
            )

    def _prepare(self, control_planes: tuple[str, ...], pools: tuple[Pool, ...]) -> Stage:
        """Download packages and images before anything changes, because that is slow and may fail.

        It needs network access and disk space. A tenth of the nodes download at a time, because virtual machines often
        share disks and CPUs with the API servers.
        """
        kubelet = (TryKubelet(version=self.to),) if self.trial and not self._is_rollback else ()
        return Stage(
            stage="prepare",
            targets="all" if pools else control_planes,
            workers_in_parallel=True,
            workers_at_once=at_once(self.nodes),
            steps=planned_steps(
                FetchPackages(version=self.to, back=self._is_rollback), *kubelet, PullImages(version=self.to)
            ),
        )

    def _backup(self) -> tuple[PlannedStep, ...]:
        return planned_steps(BackupEtcd(before=self.to))

    def _ignored(self, nodes: Iterable[ControlPlane | PoolNode]) -> tuple[str, ...]:
        """The preflight errors that a stage ignores: its steps are the same on all of its nodes."""
        return tuple(sorted({error for node in nodes for error in self.ignored.get(node.name, ())}))

    def _health_waits(self, version: Version) -> tuple[Step, ...]:
        """The steps that wait until a control plane node, and its etcd member, are healthy at this version."""
        etcd = (WaitEtcd(members=self.members),) if self.stacked_etcd else ()
        return (WaitControlPlane(version=version), *etcd)

    def _add_ons(self) -> tuple[PlannedStep, ...]:
        """The add-on stage. Access to kubelet-config comes first: a worker needs it to prepare during the wait."""
        return planned_steps(WaitKubeletConfigAccess(), self._wait_add_ons())

    def _wait_add_ons(self) -> WaitAddOns:
        return WaitAddOns(version=self.to, timeout_seconds=add_ons_seconds(self.nodes))

    def _control_plane_kubelets(self, nodes: tuple[ControlPlane, ...], *steps: Step) -> Stage:
        """The stage that replaces control plane kubelets. It drains the nodes if a kubelet's minor version changes."""
        if self._drains(nodes):
            steps = self._drained(steps)
        return Stage(
            stage="control-plane-kubelets",
            targets=tuple(node.name for node in nodes),
            steps=planned_steps(*with_node_marks(*steps)),
        )

    def for_pool(self, pool: Pool) -> Self:
        """The same order with the pool's own limits, if it has any."""
        own = limits_of(self.label_pools, pool.name)
        if own is None:
            return self
        return replace(
            self, max_unavailable=own.max_unavailable, drain_seconds=own.drain_seconds, pool_options=own.pool_options
        )

    def _workers(self, pools: tuple[Pool, ...]) -> Iterator[Stage]:
        for pool in pools:
            own = self.for_pool(pool)
            steps = with_node_marks(*own._worker(pool))  # noqa: SLF001 - the same class
            yield from pool_stages(pool, steps, own.pool_options, own.max_unavailable, only_pool=len(pools) == 1)

    def _worker(self, pool: Pool) -> tuple[Step, ...]:
        """The steps of each worker in the pool."""
        is_up_to_date = set(kubelets_of(pool)) == {self.to} and pool.programs is None
        if self.from_ == self.to or is_up_to_date:  # there is nothing to install
            return self._drained((), self.pool_options.on_drain_timeout)
        switch: tuple[Step, ...] = (
            ReplaceKubelet(version=self.to),
            # Install the package before a test pod starts on the node, because it may upgrade the CNI plugins.
            InstallKubelet(version=self.to, back=self._is_rollback),
            WaitNode(version=self.to),
        )
        if self._must_drain(pool.nodes, new_minor=needs_drain(pool.kubelet, self.to)):
            switch = self._drained(switch, self.pool_options.on_drain_timeout)
        # everything that does not disrupt the node runs before its drain
        prepare: list[Step] = [InstallKubeadm(version=self.to, back=self._is_rollback)]
        if obsolete_flags := flags_left(pool.kubelet, self.to):
            prepare.append(CleanKubeletFlags(flags=obsolete_flags))
        prepare.append(PrepareKubelet(version=self.to, ignore_preflight_errors=self._ignored(pool.nodes)))
        return (*prepare, *switch)

    def _kubelet(self) -> tuple[Step, ...]:
        """Replace the kubelet of a control plane whose static pods kubeadm has replaced."""
        return (
            InstallKubelet(version=self.to, back=self._is_rollback),
            RestartKubelet(version=self.to),
            WaitNode(version=self.to),
        )

    def _drained(self, steps: tuple[Step, ...], on_timeout: Literal["stop", "skip-node"] = "stop") -> tuple[Step, ...]:
        """Put these steps between drain-node and uncordon-node."""
        return (self.drain(on_timeout), *steps, UncordonNode())

    def drain(self, on_timeout: Literal["stop", "skip-node"] = "stop") -> DrainNode:
        """The drain, with this order's limits."""
        return DrainNode(
            timeout_seconds=self.drain_seconds or DRAIN_SECONDS,
            max_timeout_seconds=drain_cap_seconds(self.drain_seconds, self.pool_options.window),
            on_timeout=on_timeout,
            failed_surge="evict" if self.surge else "stop",
        )
