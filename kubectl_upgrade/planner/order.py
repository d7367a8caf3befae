"""The order of an upgrade. `Order.stages` has the whole list."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.model.etcd import etcd_version
from kubectl_upgrade.model.inventory import ControlPlane, Pool, PoolNode, kubelets_of
from kubectl_upgrade.model.kept_settings import Names
from kubectl_upgrade.model.machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.nodes import needs_drain
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import PARALLEL, After, PlannedStep, Stage, planned
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.planner.workers import pool_stages
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.control_plane import KubeadmPreflight, ReplaceControlPlane, ReplaceEtcd, ReplaceStaticPods
from kubectl_upgrade.steps.drain import DrainNode, MarkNode, UncordonNode, UnmarkNode
from kubectl_upgrade.steps.emulation import EmulateVersion, EndEmulation, RewriteManifests, UpgradeAddOns
from kubectl_upgrade.steps.etcd import BackupEtcd, MoveEtcd, PinEtcd, PullEtcd, UnpinEtcd
from kubectl_upgrade.steps.kubeadm import KeepSettings, KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.kubelet import (
    CleanKubeletFlags,
    KubeletViaEndpoint,
    KubeletViaOwnApiserver,
    PrepareKubelet,
    ReplaceKubelet,
    RestartKubelet,
    flags_left,
)
from kubectl_upgrade.steps.managed import UpgradeClusterTopology, UpgradeMachineDeployment
from kubectl_upgrade.steps.programs import (
    FetchPackages,
    InstallKubeadm,
    InstallKubelet,
    PullImages,
    TryControlPlane,
    TryKubelet,
)
from kubectl_upgrade.steps.waits import (
    ENOUGH,
    WaitAddOns,
    WaitControlPlane,
    WaitEtcd,
    WaitKubeletConfigAccess,
    WaitNode,
)

# How long an old API server may finish its requests. Watches would keep it until the kubelet kills it after 30 s.
APISERVER_GRACE_SECONDS = 5
# how many workers of a small cluster prepare at the same time
_FEW = 2


def only_if(wanted: object, *steps: Step) -> tuple[PlannedStep, ...]:
    """The steps of a stage that not every upgrade needs. A stage without steps is left out."""
    return planned(*steps) if wanted else ()


def marked(*steps: Step) -> tuple[Step, ...]:
    """Steps during which the node is labelled as being worked on."""
    return (MarkNode(), *steps, UnmarkNode())


def at_once(nodes: int) -> int:
    """How many workers of a cluster with so many nodes prepare at the same time."""
    return max(_FEW, min(PARALLEL, nodes // 10))


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    """Builds the stages of one hop. The fields are what its steps need to know."""

    from_: Version
    to: Version
    stacked_etcd: bool
    members: int
    ignored: Mapping[str, tuple[str, ...]]
    """node → preflight errors of kubeadm that steps ignore there because of a waiver"""
    max_unavailable: str
    drain_seconds: int
    unmanaged_pods: Literal["delete", "stop"]
    """what a drain does with pods that have no controller"""
    pool_options: PoolOptions
    one_restart: bool
    """replace each control plane together with its kubelet; otherwise kubeadm replaces one static pod after the other,
    and the kubelets follow
    """
    kubelet_via_endpoint: bool
    """let kubelets of control planes use the cluster's endpoint while kubeadm runs"""
    trial: bool
    """start the new programs on a copy before anything changes"""
    two_step: bool = False
    """let new control planes emulate the minor before, and pause before they behave as the new one"""
    etcd_tag: str = ""
    """image tag to which etcd is upgraded before the hop, by the kubeadm of `from_`; empty when that is not needed"""
    settings: Mapping[str, Names] = field(default_factory=dict)
    """node → settings there that kubeadm would take away"""
    nodes: int
    """number of nodes in the cluster, which decides how long the rollout of kube-proxy takes: one node at a time"""
    drains_all: bool = False
    """drain every node of the hop, also where the kubelet stays in its minor"""
    shrinking: frozenset[str] = frozenset()
    """nodes whose new kubelet settings may not leave capacity for all pods: their stages drain"""

    def stages(
        self,
        control_planes: tuple[ControlPlane, ...],
        pools: tuple[Pool, ...],
        deployments: tuple[MachineDeployment, ...] = (),
        topologies: tuple[ClusterTopology, ...] = (),
    ) -> tuple[Stage, ...]:
        """First all control planes, one by one, then the workers. So no kubelet is ever newer than an API server that
        it reaches through a load balancer (kubernetes/kubeadm#2324). Without `one_restart`, kubelets of control planes
        may use that, too: they follow when all static pods are replaced.

        kubeadm also runs on control planes that are at this version already: it is idempotent, and proves that the hop
        is complete. Kubelets that are at this version already are left alone.

        `pools`, `deployments` and `topologies` are those that this hop upgrades. Without pools, workers are not
        prepared: the only new things on them are pods of kube-proxy and CoreDNS, whose images the kubelet pulls.
        """
        nodes = tuple(node.name for node in control_planes)
        first, others = nodes[:1], nodes[1:]
        old_etcd = self._with_old_etcd(control_planes)
        early_add_ons = others and all(node.versions.apiserver >= self.to for node in control_planes)
        old_kubelets = tuple(node for node in control_planes if min(kubelets_of(node.versions)) < self.to)
        drains = self._drains(control_planes)
        by_kubeadm = old_etcd and not self.one_restart
        pause = After(pause=True) if self.two_step else None
        stages = (
            # nothing changes yet
            *self._keep((*nodes, *(node.name for pool in pools for node in pool.nodes))),
            self._prepare(nodes, pools),
            Stage(
                stage="prepare-etcd",
                targets=old_etcd,
                parallel=True,
                steps=planned(PullEtcd(version=self.from_, tag=self.etcd_tag)),
            ),
            Stage(stage="backup", targets=nodes, steps=self._backup()),
            Stage(stage="trial", targets=nodes, steps=self._trial()),
            # etcd first, where the new minor demands that. kubeadm takes the tag from its configuration, which has it
            # only meanwhile: with it, the kubeadm of this hop would keep etcd at that version
            Stage(stage="pin-etcd", targets="cluster", steps=only_if(by_kubeadm, PinEtcd(tag=self.etcd_tag))),
            Stage(stage="etcd-members", targets=old_etcd, steps=self._etcd_member()),
            Stage(stage="unpin-etcd", targets="cluster", steps=only_if(by_kubeadm, UnpinEtcd())),
            # static pods; kube-proxy and kubelets must not be newer than an emulated version (https://kep.k8s.io/4330),
            # so that an upgrade in two steps pauses before them
            Stage(
                stage="emulate-version",
                targets="cluster",
                steps=only_if(self.two_step, EmulateVersion(line=self.from_.line)),
            ),
            Stage(
                stage="first-control-plane",
                targets=first,
                steps=self._control_plane(KubeadmApply, first, drains=drains),
                after=None if others else pause,
            ),
            # where all API servers are new already, that was when kubeadm upgraded the add-ons: the next drain must not
            # take a CoreDNS away while another one is replaced. In two steps, add-ons follow later
            Stage(
                stage="early-add-ons",
                targets="cluster",
                steps=only_if(
                    self.one_restart and drains and early_add_ons and not self.two_step, self._wait_add_ons()
                ),
            ),
            Stage(
                stage="other-control-planes",
                targets=others,
                steps=self._control_plane(KubeadmNode, others, drains=drains),
                after=pause,
            ),
            Stage(stage="end-emulation", targets="cluster", steps=only_if(self.two_step, EndEmulation())),
            Stage(stage="final-control-planes", targets=nodes, steps=self._final_control_plane(drains=drains)),
            # kubeadm upgrades add-ons on the last control plane, or in the first of these stages
            Stage(stage="upgrade-add-ons", targets=first, steps=only_if(self.two_step, UpgradeAddOns(version=self.to))),
            Stage(stage="add-ons", targets="cluster", steps=self._add_ons()),
            # kubelets
            self._control_plane_kubelets(
                () if self.one_restart else control_planes if self.drains_all else old_kubelets,
                *self._kubelet(),
                *self._settled(self.to),
            ),
            *self._workers(pools),
            # new Machines join the cluster with the configuration of the upgraded control planes
            Stage(
                stage="cluster-topologies",
                targets="clusterTopologies",
                steps=only_if(topologies, UpgradeClusterTopology(version=self.to)),
            ),
            Stage(
                stage="machine-deployments",
                targets="machineDeployments",
                steps=only_if(deployments, UpgradeMachineDeployment(version=self.to)),
            ),
        )
        return tuple(stage for stage in stages if stage.targets and stage.steps)

    @property
    def _is_rollback(self) -> bool:
        return self.to < self.from_

    def _drains(self, control_planes: tuple[ControlPlane, ...]) -> bool:
        new_minor = any(needs_drain(node.versions.kubelet, self.to) for node in control_planes)
        return self.drains_all or new_minor or self._shrinks(control_planes)

    def _shrinks(self, nodes: Iterable[ControlPlane | PoolNode]) -> bool:
        return any(node.name in self.shrinking for node in nodes)

    def _keep(self, nodes: tuple[str, ...]) -> Iterator[Stage]:
        """Remember what kubeadm would take away. Nodes with the same settings share a stage."""
        alike = defaultdict[Names, list[str]](list)
        for node in nodes:
            if node in self.settings:
                alike[self.settings[node]].append(node)
        for number, (settings, nodes_alike) in enumerate(alike.items(), 1):
            yield Stage(
                stage="keep-settings" if number == 1 else f"keep-settings-{number}",
                targets=tuple(nodes_alike),
                parallel=True,
                steps=planned(KeepSettings(settings=settings.kept, lost=settings.lost)),
            )

    def _prepare(self, control_planes: tuple[str, ...], pools: tuple[Pool, ...]) -> Stage:
        """Download packages and images before anything changes: this is slow, and may lack network or disk space.

        A tenth of the nodes do so at once. Virtual machines often share disks and processors, which API servers need as
        well.
        """
        kubelet = (TryKubelet(version=self.to),) if self.trial and not self._is_rollback else ()
        return Stage(
            stage="prepare",
            targets="all" if pools else control_planes,
            parallel=True,
            at_once=at_once(self.nodes),
            steps=planned(
                FetchPackages(version=self.to, back=self._is_rollback), *kubelet, PullImages(version=self.to)
            ),
        )

    def _backup(self) -> tuple[PlannedStep, ...]:
        """Back up stacked etcd. For an external one, this tool has neither certificates nor access to its disks."""
        return only_if(self.stacked_etcd, BackupEtcd(version=self.to))

    def _trial(self) -> tuple[PlannedStep, ...]:
        """Start the new programs on a copy of the data; in an upgrade in two steps, as both steps will start them. One
        node at a time, because each runs a second API server meanwhile.
        """
        if not self.trial:
            return ()
        steps = planned(TryControlPlane(version=self.to))
        if self.two_step:
            return (PlannedStep(TryControlPlane(version=self.to, emulated=self._emulated), "try-first-step"), *steps)
        return steps

    def _with_old_etcd(self, control_planes: tuple[ControlPlane, ...]) -> tuple[str, ...]:
        """Nodes whose etcd member is older than `etcd_tag`."""
        wanted = etcd_version(self.etcd_tag)
        found = {node.name: etcd_version(node.versions.etcd) for node in control_planes}
        return tuple(name for name, version in found.items() if wanted and version and version < wanted)

    def _etcd_member(self) -> tuple[PlannedStep, ...]:
        if self.one_restart:
            return planned(*marked(ReplaceEtcd(tag=self.etcd_tag), *self._settled(self.from_)))
        move = MoveEtcd(version=self.from_, tag=self.etcd_tag)
        return planned(*marked(*self._static_pods(move, self.from_)))

    @property
    def _emulated(self) -> str:
        """The minor that new control planes emulate at first."""
        return self.from_.line if self.two_step else "none"

    def _ignored(self, nodes: Iterable[str]) -> tuple[str, ...]:
        """What a stage ignores: its steps are the same on all of its nodes."""
        return tuple(sorted({error for node in nodes for error in self.ignored.get(node, ())}))

    def _control_plane(
        self, kubeadm: type[KubeadmApply | KubeadmNode], nodes: tuple[str, ...], *, drains: bool
    ) -> tuple[PlannedStep, ...]:
        ignored = self._ignored(nodes)
        return self._replaced(kubeadm, ignored, drains=drains) if self.one_restart else self._upgraded(kubeadm, ignored)

    def _replaced(
        self, kubeadm: type[KubeadmApply | KubeadmNode], ignored: tuple[str, ...], *, drains: bool
    ) -> tuple[PlannedStep, ...]:
        """Replace the control plane in one restart. kubeadm then finds its static pods as they should be, and does all
        the rest.
        """
        leads = kubeadm is KubeadmApply
        preflight = KubeadmPreflight(version=self.to, ignore_preflight_errors=ignored)
        upgrade = (
            KubeadmApply(version=self.to, preflight=False, emulated=self._emulated)
            if leads
            else KubeadmNode(version=self.to, ignore_preflight_errors=ignored, emulated=self._emulated)
        )
        if self.two_step:
            pods = ReplaceStaticPods(version=self.to, emulated=self._emulated)
            replace: tuple[Step, ...] = (pods, *self._settled(self.to), upgrade)
        else:
            replace = (*self._with_kubelet(drains=drains), upgrade)
        return planned(*marked(InstallKubeadm(version=self.to), *((preflight,) if leads else ()), *replace))

    def _with_kubelet(self, *, drains: bool) -> tuple[Step, ...]:
        """Replace a control plane together with its kubelet."""
        steps = (ReplaceControlPlane(version=self.to), WaitNode(version=self.to), *self._settled(self.to))
        return self._drained(steps) if drains else steps

    def _upgraded(self, kubeadm: type[KubeadmApply | KubeadmNode], ignored: tuple[str, ...]) -> tuple[PlannedStep, ...]:
        """Let kubeadm replace one static pod after the other."""
        upgrade = kubeadm(
            version=self.to,
            ignore_preflight_errors=ignored,
            apiserver_grace_seconds=APISERVER_GRACE_SECONDS,
            nudge_kubelet=True,
            emulated=self._emulated,
        )
        return planned(*marked(InstallKubeadm(version=self.to), *self._static_pods(upgrade, self.to)))

    def _final_control_plane(self, *, drains: bool) -> tuple[PlannedStep, ...]:
        """Let a control plane behave as the minor that it runs."""
        if self.one_restart:
            return only_if(self.two_step, *marked(*self._with_kubelet(drains=drains)))
        manifests = RewriteManifests(
            version=self.to, apiserver_grace_seconds=APISERVER_GRACE_SECONDS, nudge_kubelet=True
        )
        return only_if(self.two_step, *marked(*self._static_pods(manifests, self.to)))

    def _static_pods(self, change: Step, version: Version) -> tuple[Step, ...]:
        """Replace static pods by the step `change`, and wait until they are healthy at the version."""
        if self.kubelet_via_endpoint:
            return (KubeletViaEndpoint(), change, KubeletViaOwnApiserver(), *self._settled(version))
        return (change, *self._settled(version))

    def _settled(self, version: Version) -> tuple[Step, ...]:
        etcd = (WaitEtcd(members=self.members),) if self.stacked_etcd else ()
        return (WaitControlPlane(version=version), *etcd)

    def _add_ons(self) -> tuple[PlannedStep, ...]:
        return planned(self._wait_add_ons(), WaitKubeletConfigAccess())

    def _wait_add_ons(self) -> WaitAddOns:
        return WaitAddOns(version=self.to, timeout_seconds=600 + 15 * min(self.nodes, ENOUGH))

    def _control_plane_kubelets(self, nodes: tuple[ControlPlane, ...], *steps: Step) -> Stage:
        """Take control planes through steps that replace their kubelets, drained if one goes to another minor."""
        if self._drains(nodes):
            steps = self._drained(steps)
        return Stage(
            stage="control-plane-kubelets",
            targets=tuple(node.name for node in nodes),
            steps=planned(*marked(*steps)),
        )

    def _workers(self, pools: tuple[Pool, ...]) -> Iterator[Stage]:
        for pool in pools:
            steps = marked(*self._worker(pool))
            yield from pool_stages(pool, steps, self.pool_options, self.max_unavailable, only_pool=len(pools) == 1)

    def _worker(self, pool: Pool) -> tuple[Step, ...]:
        if self.from_ == self.to or ({*kubelets_of(pool)} == {self.to} and pool.programs is None):
            return self._drained((), self.pool_options.on_drain_timeout)
        left = flags_left(pool.kubelet, self.to)
        replace: tuple[Step, ...] = (ReplaceKubelet(version=self.to), WaitNode(version=self.to))
        if self.drains_all or needs_drain(pool.kubelet, self.to) or self._shrinks(pool.nodes):
            replace = self._drained(replace, self.pool_options.on_drain_timeout)
        # whatever can be done while the node serves is done before its drain, or afterwards
        return (
            InstallKubeadm(version=self.to, back=self._is_rollback),
            *((CleanKubeletFlags(flags=left),) if left else ()),
            PrepareKubelet(version=self.to, ignore_preflight_errors=self._ignored(node.name for node in pool.nodes)),
            *replace,
            InstallKubelet(version=self.to, back=self._is_rollback),
        )

    def _kubelet(self) -> tuple[Step, ...]:
        """Replace the kubelet of a control plane whose static pods kubeadm has replaced."""
        return (
            InstallKubelet(version=self.to, back=self._is_rollback),
            RestartKubelet(version=self.to),
            WaitNode(version=self.to),
        )

    def _drained(self, steps: tuple[Step, ...], on_timeout: Literal["stop", "skip-node"] = "stop") -> tuple[Step, ...]:
        drain = DrainNode(timeout_seconds=self.drain_seconds, on_timeout=on_timeout, unmanaged_pods=self.unmanaged_pods)
        return (drain, *steps, UncordonNode())
