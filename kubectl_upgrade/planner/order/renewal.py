"""Plans maintenance in which kubeadm regenerates files: the configuration of nodes, or control plane certificates."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import override

from kubectl_upgrade.decisions.reconfiguration import (
    new_add_ons,
    new_manifests,
    new_names,
    new_settings,
    rendered_control_planes,
)
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.model.plan.inventory import ControlPlane, NewManifests, Pool
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.order.base import BaseOrder, at_once, only_if, with_node_marks
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.emulation import UpgradeAddOns
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode, RenewCertificates
from kubectl_upgrade.steps.software.binaries import PullImages, TryControlPlane, TryKubelet
from kubectl_upgrade.steps.waits import WaitNode


@dataclass(frozen=True, slots=True, kw_only=True)
class Renewal:
    """What needs to be regenerated. False if the maintenance does not change kubeadm's files."""

    certificates: bool = False
    """renew all certificates that kubeadm manages"""
    settings: bool = False
    """some nodes do not have the current kubeadm-config or kubelet-config yet"""
    manifests: dict[str, NewManifests] = field(default_factory=dict)
    """control plane → manifests that change there"""
    names: tuple[str, ...] = ()
    """subject alternative names that are missing from API server certificates"""
    add_ons: bool = False
    """CoreDNS or kube-proxy changes"""
    images: bool = False
    """some of these changes need new images"""

    def __bool__(self) -> bool:
        return self.certificates or self.settings

    def with_new_manifests(self, control_planes: Iterable[ControlPlane]) -> tuple[ControlPlane, ...]:
        """Copy the plan's control plane entries, and add to each the hashes of the manifests that change there."""
        return tuple(replace(node, new_manifests=self.manifests.get(node.name)) for node in control_planes)


def renewal_of(facts: Facts, *, reconfigure: bool, certificates: bool) -> Renewal:
    """Work out what to regenerate. `reconfigure`: roll out the current kubeadm-config and kubelet-config."""
    if not reconfigure:
        return Renewal(certificates=certificates)
    changed: dict[str, dict[str, str]] = defaultdict(dict)
    hashes = {node: rendered.hashes for node, rendered in rendered_control_planes(facts)}
    all_differences: list[Difference] = [*new_add_ons(facts)]
    for node, component, differences in new_manifests(facts):
        changed[node][component.replace("-", "_")] = hashes[node][component]
        all_differences += differences
    kubelets = [node for node, changes in new_settings(facts) if not isinstance(changes, Unknown)]
    names, add_ons = new_names(facts), bool(new_add_ons(facts))
    return Renewal(
        certificates=certificates,
        settings=bool(changed or names or add_ons or kubelets),
        manifests={node: NewManifests(**manifests) for node, manifests in changed.items()},
        names=names,
        add_ons=add_ons,
        images=any(change.what.rpartition(".")[2] == "image" for change in all_differences),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class RenewalOrder(BaseOrder):
    """Builds the stages in which kubeadm regenerates files. Containers keep running, so nodes are drained only if their
    operating system is maintained too, or if the kubelet's restart would fail pods (restart_drains.py).
    """

    renewal: Renewal

    def renewal_stages(self, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...]) -> tuple[Stage, ...]:
        """First all control planes, one at a time, then the workers. Only control planes have certificates to renew."""
        nodes = tuple(node.name for node in control_planes)
        changed = tuple(name for name in nodes if name in self.renewal.manifests)
        workers = pools if self.renewal.settings or self.drains_all else ()
        add_ons = self.renewal.add_ons
        stages = (
            # the stages before `control-planes` only save, download and test
            *self._keep_settings_stages((*nodes, *(node.name for pool in workers for node in pool.nodes))),
            self._prepare_stage(nodes, workers),
            Stage(stage="backup", targets=nodes, steps=self._backup()),
            Stage(stage="trial", targets=changed, steps=self._trial_steps()),
            Stage(
                stage="control-planes",
                targets=nodes,
                steps=planned_steps(*with_node_marks(*self._control_plane_steps())),
            ),
            Stage(stage="upgrade-add-ons", targets=nodes[:1], steps=only_if(add_ons, UpgradeAddOns(version=self.to))),
            Stage(stage="add-ons", targets="cluster", steps=only_if(add_ons, self._wait_add_ons())),
            *self._workers(workers),
        )
        return tuple(stage for stage in stages if stage.targets and stage.steps)

    def _prepare_stage(self, nodes: tuple[str, ...], workers: tuple[Pool, ...]) -> Stage:
        """The stage that tests each kubelet with its new settings, and pulls any new images."""
        images = (PullImages(version=self.to),) if self.renewal.images else ()
        kubelet = (TryKubelet(version=self.to),) if self.trial else ()
        return Stage(
            stage="prepare",
            targets="all" if workers else nodes,
            workers_in_parallel=True,
            workers_at_once=at_once(self.nodes),
            steps=only_if(self.renewal.settings, *kubelet, *images),
        )

    def _trial_steps(self) -> tuple[PlannedStep, ...]:
        """The step that starts the components with their new manifests on a copy of the data, if trials are on."""
        return only_if(self.trial, TryControlPlane(version=self.to, add_ons=self.renewal.add_ons))

    def _control_plane_steps(self) -> tuple[Step, ...]:
        """The steps of each control plane: renew its certificates or reconfigure it, then wait until it is healthy.

        If both are needed, reconfigure-node renews the certificates too.
        """
        steps: tuple[Step, ...] = (RenewCertificates(), *self._health_waits(self.to))
        if self.renewal.settings:
            step = ReconfigureNode(names=self.renewal.names, renew_certificates=self.renewal.certificates)
            steps = (step, WaitNode(), *self._health_waits(self.to))
        return self._drained(steps) if self.drains_all else steps

    @override
    def _worker(self, pool: Pool) -> tuple[Step, ...]:
        steps: tuple[Step, ...] = (ReconfigureNode(), WaitNode()) if self.renewal.settings else ()
        return self._drained(steps, self.pool_options.on_drain_timeout) if self.drains_all else steps
