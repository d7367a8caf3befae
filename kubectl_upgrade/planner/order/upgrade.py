"""Builds the stages of an upgrade hop. `Order.stages` lists them all, in order."""

from dataclasses import dataclass, field

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool, kubelets_of
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import After, PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.inventory import ManagedEntries
from kubectl_upgrade.planner.order.base import BaseOrder, only_if, with_node_marks
from kubectl_upgrade.planner.selection.dropped_gates import GivenGates
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import (
    KubeadmPreflight,
    ReplaceControlPlane,
    ReplaceEtcd,
    ReplaceStaticPods,
)
from kubectl_upgrade.steps.components.emulation import EmulateVersion, EndEmulation, RewriteManifests, UpgradeAddOns
from kubectl_upgrade.steps.components.etcd import PullEtcd
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.components.kubelet import KubeletViaEndpoint, KubeletViaOwnApiserver
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.machines.upgrade import UpgradeClusterTopology, UpgradeMachineDeployment
from kubectl_upgrade.steps.software.binaries import InstallKubeadm, TryControlPlane
from kubectl_upgrade.steps.waits import WaitNode

# How long an old API server may finish its requests. Open watches would keep it running until the kubelet kills it
# after 30 s.
APISERVER_GRACE_SECONDS = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class _Procedure:
    """The parts of an upgrade that depend on how control planes are replaced: in one restart, or by kubeadm."""

    first: tuple[Step, ...]
    """steps for the first control plane"""
    after_first: tuple[Step, ...] = ()
    """what to wait for before the next control plane"""
    others: tuple[Step, ...]
    final: tuple[Step, ...]
    """steps that end a control plane's emulation of the previous minor"""
    late_kubelets: tuple[ControlPlane, ...] = ()
    """control planes whose kubelets are upgraded after all static pods"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Order(BaseOrder):
    """Builds the stages of one hop of an upgrade."""

    two_step: bool = False
    """let the new control planes emulate the previous minor version, and pause before the emulation ends"""
    replaced_flags: tuple[str, ...] = ()
    """flags in kubeadm-config that this minor replaces: `etcd/experimental-corrupt-check-time`"""
    gates: GivenGates = field(default_factory=GivenGates)
    etcd_tag: str = ""
    """image tag to which etcd is upgraded before the hop; empty when that is not needed"""
    may_drain: bool = False
    """restart_drains.py may add drains to this hop"""
    control_planes_done: bool = False
    """an earlier run has completed this hop on the control planes, including kubeadm's ConfigMaps and add-ons"""

    def stages(
        self, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...], managed: ManagedEntries
    ) -> tuple[Stage, ...]:
        """Return the hop's stages, without those that have no targets or no steps.

        All control planes are upgraded first, one at a time, then the workers. That way no kubelet is ever newer than
        an API server that it reaches through a load balancer (kubernetes/kubeadm#2324). Without `one_restart`, control
        plane kubelets may use the load balancer too, so they are upgraded after all static pods have been replaced.

        Unless all control planes are done, kubeadm also runs on those that are already at this version: it is
        idempotent, and completes the hop. Kubelets that are already at this version are skipped.

        `pools` and `managed` are those that this hop upgrades. Without pools, workers are not prepared: the only new
        things on them are pods of kube-proxy and CoreDNS, whose images the kubelet pulls.
        """
        nodes = tuple(node.name for node in control_planes)
        old_etcd = self._with_old_etcd(control_planes)
        only_workers = self.control_planes_done and not old_etcd and not self._drains(control_planes)
        upgraded = () if only_workers else nodes
        first, others = upgraded[:1], upgraded[1:]
        procedure = self._in_one_restart(control_planes) if self.one_restart else self._by_kubeadm(control_planes)
        pause = After(pause=True) if self.two_step else None
        dropped = self._dropped_on_nodes(control_planes, pools)
        if only_workers:
            dropped = {node: settings for node, settings in dropped.items() if settings or node not in nodes}
        gates = self.gates.dropped_from_config_maps(self.from_, self.to)
        stages = (
            # nothing changes yet
            *self._keep_settings_stages(tuple(dropped), dropped),
            self._prepare(nodes, pools),
            Stage(
                stage="prepare-etcd",
                targets=old_etcd,
                steps=planned_steps(PullEtcd(version=self.from_, tag=self.etcd_tag)),
            ),
            Stage(stage="backup", targets=nodes, steps=self._backup()),
            # after the backup, from which a rollback restores the ConfigMaps; before the trial, which reads them
            Stage(
                stage="replace-flags",
                targets="cluster",
                steps=only_if(self.replaced_flags or gates, ReplaceFlags(flags=self.replaced_flags, gates=gates)),
            ),
            Stage(stage="trial", targets=upgraded, steps=self._trial()),
            Stage(stage="forecast", targets=nodes[:1], steps=only_if(self.trial, ForecastDrains(version=self.to))),
            # etcd first, if the new etcd version requires a newer patch release to upgrade from
            Stage(
                stage="etcd-members",
                targets=old_etcd,
                steps=planned_steps(*with_node_marks(ReplaceEtcd(tag=self.etcd_tag), *self._health_waits(self.from_))),
            ),
            # static pods; kube-proxy and kubelets must not be newer than an emulated version (https://kep.k8s.io/4330),
            # so a two-step upgrade pauses before them
            Stage(
                stage="emulate-version",
                targets="cluster",
                steps=only_if(self.two_step, EmulateVersion(line=self.from_.line)),
            ),
            Stage(
                stage="first-control-plane",
                targets=first,
                steps=planned_steps(*with_node_marks(InstallKubeadm(version=self.to), *procedure.first)),
                after=None if others else pause,
            ),
            Stage(stage="early-add-ons", targets="cluster", steps=planned_steps(*procedure.after_first)),
            Stage(
                stage="other-control-planes",
                targets=others,
                prepare_ahead=self.one_restart and not procedure.after_first,
                steps=planned_steps(*with_node_marks(InstallKubeadm(version=self.to), *procedure.others)),
                after=pause,
            ),
            Stage(stage="end-emulation", targets="cluster", steps=only_if(self.two_step, EndEmulation())),
            Stage(
                stage="final-control-planes",
                targets=nodes,
                steps=only_if(self.two_step, *with_node_marks(*procedure.final)),
            ),
            # kubeadm upgrades add-ons on the last control plane, or in the first of these stages
            Stage(stage="upgrade-add-ons", targets=first, steps=only_if(self.two_step, UpgradeAddOns(version=self.to))),
            Stage(stage="add-ons", targets="cluster", steps=self._add_ons()),
            # kubelets
            self._control_plane_kubelets(procedure.late_kubelets, *self._kubelet(), *self._health_waits(self.to)),
            *self._workers(pools),
            # new Machines join the cluster with the configuration of the upgraded control planes
            Stage(
                stage="cluster-topologies",
                targets="clusterTopologies",
                steps=only_if(managed.topologies, UpgradeClusterTopology(version=self.to)),
            ),
            Stage(
                stage="machine-deployments",
                targets="machineDeployments",
                steps=only_if(managed.deployments, UpgradeMachineDeployment(version=self.to)),
            ),
        )
        needed = [stage for stage in stages if stage.targets and stage.steps]
        drains = self.may_drain or any(stage.steps_of(DrainNode) for stage in needed)
        return tuple(stage for stage in needed if drains or not stage.steps_of(ForecastDrains))

    def _dropped_on_nodes(
        self, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...]
    ) -> dict[str, tuple[str, ...]]:
        """Node → the feature gates to remove from its files, including those of minors that its kubelet has skipped."""

        def since(kubelet: Version, *, control_plane: bool) -> tuple[str, ...]:
            return self.gates.dropped_on_node(min(kubelet, self.from_), self.to, control_plane=control_plane)

        dropped = {node.name: since(node.versions.kubelet, control_plane=True) for node in control_planes}
        for pool in pools:
            dropped |= dict.fromkeys((node.name for node in pool.nodes), since(pool.kubelet, control_plane=False))
        return dropped

    def _in_one_restart(self, control_planes: tuple[ControlPlane, ...]) -> _Procedure:
        """Replace each control plane in one restart. kubeadm finds the static pods up to date and does the rest."""
        first, others = control_planes[:1], control_planes[1:]
        drains = self._drains(control_planes)
        with_kubelet = (ReplaceControlPlane(version=self.to), WaitNode(version=self.to), *self._health_waits(self.to))
        final = self._drained(with_kubelet) if drains else with_kubelet
        static_pods = (ReplaceStaticPods(version=self.to, emulated=self._emulated), *self._health_waits(self.to))
        replace = static_pods if self.two_step else final
        # If all API servers are already upgraded, kubeadm upgrades the add-ons on the first control plane. The next
        # drain must not evict one CoreDNS pod while the other is being replaced. A two-step upgrade handles add-ons
        # later.
        early_add_ons = others and not self.two_step and all(n.versions.apiserver >= self.to for n in control_planes)
        return _Procedure(
            first=(
                KubeadmPreflight(version=self.to, ignore_preflight_errors=self._ignored(first)),
                *replace,
                KubeadmApply(version=self.to, repeat_preflight=False, emulated=self._emulated),
            ),
            after_first=(self._wait_add_ons(),) if (drains or self.may_drain) and early_add_ons else (),
            others=(
                *replace,
                KubeadmNode(version=self.to, ignore_preflight_errors=self._ignored(others), emulated=self._emulated),
            ),
            final=final,
        )

    def _by_kubeadm(self, control_planes: tuple[ControlPlane, ...]) -> _Procedure:
        """Let kubeadm replace the static pods one at a time. The kubelets follow when all control planes are done."""

        def upgrade(kubeadm: type[KubeadmApply | KubeadmNode], nodes: tuple[ControlPlane, ...]) -> Step:
            return kubeadm(
                version=self.to,
                ignore_preflight_errors=self._ignored(nodes),
                apiserver_grace_seconds=APISERVER_GRACE_SECONDS,
                nudge_kubelet=True,
                emulated=self._emulated,
            )

        def replacing_static_pods(step: Step) -> tuple[Step, ...]:
            steps = (KubeletViaEndpoint(), step, KubeletViaOwnApiserver()) if self.kubelet_via_endpoint else (step,)
            return (*steps, *self._health_waits(self.to))

        rewrite = RewriteManifests(version=self.to, apiserver_grace_seconds=APISERVER_GRACE_SECONDS, nudge_kubelet=True)
        return _Procedure(
            first=replacing_static_pods(upgrade(KubeadmApply, control_planes[:1])),
            others=replacing_static_pods(upgrade(KubeadmNode, control_planes[1:])),
            final=replacing_static_pods(rewrite),
            late_kubelets=tuple(
                node for node in control_planes if self.drains_all or min(kubelets_of(node.versions)) < self.to
            ),
        )

    def _trial(self) -> tuple[PlannedStep, ...]:
        """Start the new components on a copy of the data. A two-step upgrade tests the configuration of both steps.
        Trials run on one node at a time, because each one starts a second API server.
        """
        if not self.trial:
            return ()
        steps = planned_steps(TryControlPlane(version=self.to))
        if self.two_step:
            return (PlannedStep(TryControlPlane(version=self.to, emulated=self._emulated), "try-first-step"), *steps)
        return steps

    def _with_old_etcd(self, control_planes: tuple[ControlPlane, ...]) -> tuple[str, ...]:
        """Nodes whose etcd member is older than `etcd_tag`."""
        wanted = etcd_version(self.etcd_tag)
        versions = {node.name: etcd_version(node.versions.etcd) for node in control_planes}
        return tuple(name for name, version in versions.items() if wanted and version and version < wanted)

    @property
    def _emulated(self) -> str:
        """The minor version that new control planes emulate at first; `none` unless this is a two-step upgrade."""
        return self.from_.line if self.two_step else "none"
