"""Plans node maintenance, either during the drains of an upgrade or in a hop that keeps the version."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Hop, PlannedStep, PoolTargets, Stage, planned_steps
from kubectl_upgrade.planner.inventory import component_version
from kubectl_upgrade.planner.options import Maintenance
from kubectl_upgrade.planner.order.base import BaseOrder, on_all_nodes, with_node_marks
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.containerd import (
    FetchContainerd,
    InstallContainerd,
    KeepOpenFileLimit,
    TryContainerd,
)
from kubectl_upgrade.steps.maintenance.operating_system import FetchUpdates, InstallUpdates, RebootNode, WaitMachine
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd


def version_to_stay_at(facts: Facts) -> Version:
    """The version of all control planes. PreflightError if they differ, or if a restart would start another kubelet."""
    version = facts.kubeadm_config.kubernetes_version
    versions = {node.name: component_version(facts, node, "kube-apiserver") for node in facts.control_planes}
    others = [f"{name} runs {running}" for name, running in versions.items() if running != version]
    on_disk = {node.name: facts.kubelet_on_disk(node) for node in facts.linux}
    others += [f"{name} would start kubelet {waiting} when it restarts" for name, waiting in on_disk.items() if waiting]
    if others:
        raise PreflightError(
            f"an earlier upgrade is incomplete: kubeadm-config is at {version}, {', '.join(others)}",
            fix=f"finish it first: kubectl upgrade-cp plan --to {max(version, *versions.values())}",
        )
    return version


def workers_with_etcd(facts: Facts) -> frozenset[str]:
    """Workers that run an etcd member as a service. A large cluster's workers are only sampled, so those that an API
    server names as an etcd endpoint count, too.
    """
    hosts = facts.known_hosts
    with_etcd = {
        name for name, host in hosts.items() if not isinstance(host.etcd_services, Unknown) and host.etcd_services
    }
    endpoints = (host.external_etcd for host in hosts.values() if not isinstance(host.external_etcd, Unknown))
    addresses = (host_and_port(endpoint.url.partition("://")[2]) for some in endpoints for endpoint in some)
    named = {address[0] for address in addresses if address}
    return frozenset(
        node.name for node in facts.workers if node.name in with_etcd or named & {node.name, node.internal_ip}
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class MaintenanceOrder(BaseOrder):
    """Builds the stages of a maintenance hop. `with_maintenance` adds the steps that run on drained nodes."""

    def maintenance_stages(
        self, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...]
    ) -> tuple[Stage, ...]:
        """First all control planes, one at a time, then the workers."""
        nodes = tuple(node.name for node in control_planes)
        stages = (
            Stage(stage="backup", targets=nodes, steps=self._backup()),
            Stage(
                stage="control-planes",
                targets=nodes,
                steps=planned_steps(*with_node_marks(*self._drained(self._health_waits(self.to)))),
            ),
            *self._workers(pools),
        )
        return tuple(stage for stage in stages if stage.targets and stage.steps)


def drains_every_node(hops: tuple[Hop, ...], control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...]) -> bool:
    """Do these hops drain each node at least once?"""
    drained = {name for hop in hops for stage in hop.stages if stage.steps_of(DrainNode) for name in _names(stage)}
    return drained >= {node.name for node in control_planes} | {pool.name for pool in pools}


def with_maintenance(hops: tuple[Hop, ...], maintenance: Maintenance, nodes: int, members: int) -> Iterator[Hop]:
    """Download updates at the start, and maintain each node during its first drain. The operating system is updated
    first, with the old kubelet: a new kubelet may need the new kernel, and a failure then has only one possible cause.

    `nodes`: how many the cluster has. `members`: how many members stacked etcd has, 0 for an external one.
    """
    seen: set[str] = set()
    for number, hop in enumerate(hops):
        stages = [] if number else list(_preparing(maintenance, nodes))
        here: set[str] = set()
        for stage in hop.stages:
            if stage.steps_of(DrainNode) and not _names(stage) <= seen:
                here |= _names(stage)
                stages.append(replace(stage, steps=tuple(_maintained(stage, maintenance, members))))
            else:
                stages.append(stage)
        seen |= here
        yield replace(hop, stages=tuple(stages))


def _names(stage: Stage) -> set[str]:
    """The stage's pool, or its nodes."""
    if isinstance(stage.targets, PoolTargets):
        return {stage.targets.pool}
    return set(stage.targets) if isinstance(stage.targets, tuple) else set()


def _preparing(maintenance: Maintenance, nodes: int) -> Iterator[Stage]:
    """The stages that download updates and containerd on all nodes."""

    def stage(name: str, *steps: Step) -> Stage:
        return on_all_nodes(name, nodes, planned_steps(*steps))

    release = maintenance.containerd
    if maintenance.updates:
        yield stage("prepare-updates", FetchUpdates(take=maintenance.updates, except_containerd=bool(release)))
    if release:
        fetch = FetchContainerd(containerd=release.version, checksums=release.checksums)
        yield stage("prepare-containerd", fetch, TryContainerd(containerd=release.version))


def _steps(maintenance: Maintenance) -> Iterator[Step]:
    """The steps for a drained node."""
    release = maintenance.containerd
    if maintenance.updates:
        yield InstallUpdates(take=maintenance.updates, except_containerd=bool(release))
    if release:
        yield KeepOpenFileLimit(containerd=release.version)
        yield InstallContainerd(containerd=release.version)
    if maintenance.reboot != "never":
        yield RebootNode(when=maintenance.reboot)
    yield WaitMachine(containerd=release.version if release else None)


def _maintained(stage: Stage, maintenance: Maintenance, members: int) -> Iterator[PlannedStep]:
    """The stage's steps, with the maintenance steps inserted after its drain."""
    for index, entry in enumerate(stage.steps):
        yield entry
        if isinstance(entry.step, DrainNode):
            yield from planned_steps(*_steps(maintenance))
            # the node's etcd member must be healthy again before its control plane is replaced
            waits = isinstance(stage.steps[index + 1].step, WaitControlPlane)
            if members and not waits and not isinstance(stage.targets, PoolTargets):
                yield PlannedStep(WaitEtcd(members=members), "wait-etcd-member")
