"""Plans a rollback from the backups of the last upgrade. `RollbackOrder.rollback_stages` has the whole order."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.checks import CheckResult, blockers
from kubectl_upgrade.decisions.kept_settings import settings_to_keep
from kubectl_upgrade.decisions.virtual_ip import holders
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.cluster.nodes import needs_drain
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool, kubelets_of
from kubectl_upgrade.model.run.node_records import Backup
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Hop, Plan, PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.assembly import Basis, assemble_plan
from kubectl_upgrade.planner.inventory import component_version, control_plane_entry, leader_first, managed_of, pools_of
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.base import BaseOrder, only_if, with_node_marks
from kubectl_upgrade.planner.order.restart_drains import with_restart_drains
from kubectl_upgrade.planner.pools.workers import left_out_of
from kubectl_upgrade.planner.selection.backups import require_node_with_objects, target_of
from kubectl_upgrade.planner.selection.etcd import etcd_tag_between
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import RestoreControlPlane
from kubectl_upgrade.steps.components.etcd import AllowEtcdDowngrade, PullEtcd
from kubectl_upgrade.steps.components.rollback import RestoreKubeletSettings, RestoreManifests, RestoreObjects
from kubectl_upgrade.steps.software.binaries import InstallKubeadm, TryControlPlane
from kubectl_upgrade.steps.waits import WaitNode


def newest_apiserver(facts: Facts) -> Version:
    """The highest version of an API server. PreflightError when one is not known."""
    return max(component_version(facts, node, "kube-apiserver") for node in facts.control_planes)


def make_rollback_plan(
    facts: Facts, backups: Mapping[str, Backup], check_results: Sequence[CheckResult], options: Options
) -> Plan:
    """Make a rollback plan, even if a check blocks. Raises PreflightError if no rollback is possible."""
    to = target_of(backups)
    newest = newest_apiserver(facts)
    managed = [entry for entry in managed_of(facts).deployments if entry.version > to]
    if managed:
        names = ", ".join(f"{entry.namespace}/{entry.name} ({entry.version})" for entry in managed)
        raise PreflightError(
            f"MachineDeployments are newer than {to}: {names}",
            fix="revert their version first and wait until their Machines are replaced, then plan again",
        )
    _require_same_etcd_topology(facts, backups)
    control_planes = tuple(
        replace(control_plane_entry(facts, node), backup=backups[node.name].name) for node in leader_first(facts)
    )
    left_out = left_out_of(facts, options.selection, rollback=True)
    pools = pools_of(facts, (newest, to), left_out, drained=options.drained_for_pods)
    etcd_before = min(map(_etcd, backups.values()), key=_etcd_order)
    # a single member never runs alongside a newer one
    directly = len(control_planes) == 1 or "etcd-minimum" in options.waived
    basis = Basis(facts=facts, check_results=check_results, options=options, control_planes=control_planes, pools=pools)
    order = basis.order(
        RollbackOrder,
        (newest, to),
        settings=settings_to_keep(facts, add_ons=False),
        etcd_before=etcd_before,
        etcd_between="" if directly else etcd_tag_between([etcd_version(etcd_before)], to, newest),
        objects_on=require_node_with_objects(backups, [node.name for node in control_planes]),
        may_lose=options.may_lose_kinds,
        last=frozenset(holders(facts)),
    )
    moving = tuple(pool for pool in pools if max(kubelets_of(pool)) > to or pool.programs is not None)
    hops: tuple[Hop, ...] = ()
    if not blockers(check_results):
        hop = Hop(from_=newest, to=to, stages=order.rollback_stages(control_planes, moving))
        hops = (with_restart_drains(hop, order, pools, options.drained_for_pods, frozenset()),)
    restored = replace(facts, kubeadm_config=_restored_configuration(facts, order.objects_on))
    plan = assemble_plan(replace(basis, facts=restored), (newest, to), hops)
    return replace(plan, replaced_objects=facts.replaced_objects)


def _require_same_etcd_topology(facts: Facts, backups: Mapping[str, Backup]) -> None:
    """PreflightError if etcd was moved into or out of the cluster since the backups: the restored API servers would use
    an etcd that is gone, or one with outdated data.
    """
    now = facts.kubeadm_config.etcd
    for name, backup in backups.items():
        before = "external" if backup.images.get("etcd", "-") == "-" else "stacked"
        if before != now:
            raise PreflightError(
                f"cannot roll back: etcd is {now} now, but was {before} when {name} made the backup {backup.name}",
                fix="upgrade to a later patch, which may fix the problem; "
                "to restore a snapshot, see `kubectl upgrade-cp explain guides/recovery/restore-a-backup`",
            )


def _restored_configuration(facts: Facts, node: str) -> KubeadmConfig:
    """kubeadm's configuration after restore-objects, from the backup on this node."""
    host = facts.hosts[node]
    saved = host.saved_config_maps if isinstance(host, HostFacts) else host
    configuration = saved if isinstance(saved, Unknown) else saved.configuration
    if isinstance(configuration, Unknown):
        raise PreflightError(
            f"cannot roll back: could not read the configuration in the backup on {node}: {configuration.reason}",
            fix="upgrade to a later patch, which may fix the problem; to recover a broken cluster, see "
            "`kubectl upgrade-cp explain guides/recovery`",
        )
    endpoint = configuration.control_plane_endpoint or facts.kubeadm_config.control_plane_endpoint
    return replace(configuration, control_plane_endpoint=endpoint)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Procedure:
    """The parts of a rollback that depend on whether a control plane is restored together with its kubelet."""

    early_kubelets: tuple[ControlPlane, ...] = ()
    """control planes whose kubelets are rolled back before any static pod"""
    restore: tuple[Step, ...]
    restore_etcd: tuple[Step, ...]
    """steps that take a member from `etcd_between` to the version in the backup"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RollbackOrder(BaseOrder):
    """Builds the stages of a rollback."""

    etcd_before: str
    """the oldest etcd version in the backups; no version with external etcd, which a rollback does not change"""
    etcd_between: str
    """image tag of a newer patch release of that version, which members run until all of them have been rolled back,
    because older patch releases may not work alongside newer members; empty if it is not needed
    """
    objects_on: str
    """the control plane whose backup has kubeadm's ConfigMaps and add-ons"""
    may_lose: tuple[str, ...]
    last: frozenset[str]
    """the control plane that holds the endpoint's virtual IP, if there is one"""

    def rollback_stages(self, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...]) -> tuple[Stage, ...]:
        """Return the stages of the rollback. `pools`: those with newer kubelets.

        kubeadm's ConfigMaps and the add-ons are restored first, then workers, then control planes, because neither
        kubelets nor kube-proxy may be newer than an API server. Without `one_restart`, the kubelets of control planes
        are also rolled back before any static pod.
        """
        nodes = tuple(node.name for node in control_planes)
        backwards = tuple(sorted(nodes, key=lambda name: (name in self.last, -nodes.index(name))))
        new_kubelets = tuple(node for node in control_planes if max(kubelets_of(node.versions)) > self.to)
        procedure = self._in_one_restart(new_kubelets) if self.one_restart else self._kubelets_first(new_kubelets)
        # only the newest API server shows everything that is stored
        newest = max(control_planes, key=lambda node: node.versions.apiserver).name
        stages = (
            # nothing changes yet
            *self._keep_settings_stages((*nodes, *(node.name for pool in pools for node in pool.nodes))),
            self._prepare(nodes, pools),
            Stage(
                stage="prepare-etcd",
                targets=nodes,
                steps=only_if(self.etcd_between, PullEtcd(version=self.to, tag=self.etcd_between)),
            ),
            Stage(stage="backup", targets=nodes, steps=self._backup()),
            Stage(stage="trial", targets=nodes, steps=self._trial()),
            # configuration and kubelets
            Stage(
                stage="configuration",
                targets=(self.objects_on,),
                steps=planned_steps(*with_node_marks(RestoreObjects())),
            ),
            # CoreDNS and kube-proxy have started to roll out, and drains would evict their new pods
            Stage(stage="restored-add-ons", targets="cluster", steps=planned_steps(self._wait_add_ons())),
            *self._workers(pools),
            self._control_plane_kubelets(
                procedure.early_kubelets,
                RestoreKubeletSettings(),
                *self._kubelet(),
                *self._health_waits(self.from_),
            ),
            # read all objects once more on one node: draining workers may have taken hours
            Stage(stage="last-trial", targets=(newest,), steps=self._trial() if pools else ()),
            # static pods
            Stage(stage="etcd-downgrade", targets=nodes[:1], steps=self._etcd_downgrade(control_planes)),
            Stage(
                stage="control-planes",
                targets=backwards,
                steps=planned_steps(*with_node_marks(*procedure.restore, InstallKubeadm(version=self.to, back=True))),
            ),
            Stage(
                stage="etcd-members",
                targets=backwards,
                steps=only_if(self.etcd_between, *with_node_marks(*procedure.restore_etcd)),
            ),
            Stage(stage="add-ons", targets="cluster", steps=self._add_ons()),
        )
        return tuple(stage for stage in stages if stage.targets and stage.steps)

    def _trial(self) -> tuple[PlannedStep, ...]:
        return planned_steps(TryControlPlane(version=self.to, may_lose=self.may_lose)) if self.trial else ()

    def _etcd_downgrade(self, control_planes: tuple[ControlPlane, ...]) -> tuple[PlannedStep, ...]:
        """Prepare etcd for its downgrade, if the upgrade has changed its minor."""
        before = etcd_version(self.etcd_before)
        versions = [version for node in control_planes if (version := etcd_version(node.versions.etcd)) is not None]
        if before is None or not versions or max(versions).line == before.line:
            return ()
        return planned_steps(AllowEtcdDowngrade(line=f"{before.major}.{before.minor}"))

    def _in_one_restart(self, new_kubelets: tuple[ControlPlane, ...]) -> _Procedure:
        """Restore each control plane together with its kubelet."""
        waits = (WaitNode(version=self.to), *self._health_waits(self.to))
        restore: tuple[Step, ...] = (RestoreControlPlane(version=self.to, etcd_tag=self.etcd_between or "none"), *waits)
        if any(needs_drain(node.versions.kubelet, self.to) for node in new_kubelets):
            restore = self._drained(restore)
        return _Procedure(restore=restore, restore_etcd=(RestoreControlPlane(version=self.to), *waits))

    def _kubelets_first(self, new_kubelets: tuple[ControlPlane, ...]) -> _Procedure:
        """Restore the kubelets of all control planes, then their static pods."""
        waits = self._health_waits(self.to)
        return _Procedure(
            early_kubelets=new_kubelets,
            restore=(RestoreManifests(version=self.to, etcd_tag=self.etcd_between or "none"), *waits),
            restore_etcd=(RestoreManifests(version=self.to), *waits),
        )


def _etcd_order(tag: str) -> tuple[bool, Version]:
    """A sort key for etcd tags. Lower versions come first, and a tag without a version before them all."""
    version = etcd_version(tag)
    return version is not None, version or Version(0, 0, 0)


def _etcd(backup: Backup) -> str:
    return backup.images.get("etcd", "").rpartition(":")[2]
