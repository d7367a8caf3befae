"""Records nodes, and the objects that manage Machines, for the plan."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from kubectl_upgrade.decisions.virtual_ip import holders
from kubectl_upgrade.model.cluster.machines import DeploymentObject
from kubectl_upgrade.model.cluster.nodes import NodeObject, by_zone
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts, Kubeadm
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.plan.inventory import ComponentVersions, ControlPlane, Manifests, Pool, PoolNode
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.planner.options import LabelPool
from kubectl_upgrade.planner.pools.label_pools import members_of
from kubectl_upgrade.text.formatting import natural_sort_key

# (running kubelet, installed kubelet, other binaries, package family, patches, runs etcd, needs a drain) → the workers
type _Groups = dict[tuple[Version, Version, Version, str, str, bool, bool], list[NodeObject]]


def leader_first(facts: Facts) -> tuple[NodeObject, ...]:
    """Control planes in upgrade order. The first one needs /etc/kubernetes/admin.conf for `kubeadm upgrade apply`. The
    holder of the endpoint's virtual IP comes last, so that the address moves only once, and to an upgraded node.
    """
    holding = holders(facts)
    ordered = sorted(
        facts.control_planes,
        key=lambda node: (not _admin_conf(facts, node), node.name in holding, natural_sort_key(node.name)),
    )
    return (*ordered[:1], *sorted(ordered[1:], key=lambda node: node.name in holding))


def control_plane_entry(facts: Facts, node: NodeObject) -> ControlPlane:
    """Record the state of a control plane. PreflightError when a part of it is not known."""
    host = _known(node, "the node", facts.hosts.get(node.name, Unknown("not probed")))
    machine = _known(node, "host", host.host)
    packages = _known(node, "packages", host.packages)
    kubeadm = _known(node, "kubeadm", host.kubeadm)
    files = _known(node, "static pod manifests", host.manifests)
    etcd = _known(node, "etcd", host.etcd) if facts.kubeadm_config.etcd == "stacked" else None
    apiserver, controller_manager, scheduler = (component_version(facts, node, c) for c in CONTROL_PLANE_COMPONENTS)
    hashes = {component.replace("-", "_"): value for component, value in files.hashes.items()}
    missing = [c for c in CONTROL_PLANE_COMPONENTS if c not in files.hashes]
    if missing:
        raise _unknown(node, "static pod manifests", Unknown(f"no manifest of {', '.join(missing)}"))
    etcd_image = "".join(pod.image for pod in facts.static_pods if (pod.node, pod.component) == (node.name, "etcd"))
    etcd_build = re.search(r":[0-9.]+-([0-9]{1,3})$", etcd_image)
    return ControlPlane(
        name=node.name,
        uid=node.uid,
        address=node.internal_ip,
        host_key=machine.host_key,
        versions=ComponentVersions(
            kubelet=node.kubelet,
            kubelet_on_disk=facts.kubelet_on_disk(node),
            kube_proxy=None if isinstance(facts.kube_proxy, Unknown) else facts.kube_proxy,
            apiserver=apiserver,
            controller_manager=controller_manager,
            scheduler=scheduler,
            etcd=etcd.version if etcd else "external",
        ),
        etcd_member=etcd.member if etcd else "external",
        etcd_build=int(etcd_build[1]) if etcd_build else 0,
        packages=packages.family,
        repository=packages.repository,
        held=tuple(sorted(packages.held)),
        cordoned=node.cordoned,
        ready=node.ready,
        patches=kubeadm.patches,
        manifests=Manifests(**hashes),
    )


def pools_of(  # noqa: PLR0913 - everything that divides workers into pools
    facts: Facts,
    way: tuple[Version, Version],
    left_out: frozenset[str] = frozenset(),
    etcd_members: frozenset[str] = frozenset(),
    label_pools: Sequence[LabelPool] = (),
    *,
    drained: frozenset[str] = frozenset(),
) -> tuple[Pool, ...]:
    """Group workers that are in the same pool by label, and have the same kubelet version, package family and patches.
    Workers that were not probed are assumed to match those that were.

    `way`: the versions at the plan's start and its end. `etcd_members` and `drained` get pools of their own.
    """
    probed = [node for node in facts.workers if node.name in facts.hosts and node.name not in facts.machines.owners]
    default = _traits(facts, probed or list(facts.control_planes))
    pools: list[Pool] = []
    for name, members in members_of(facts, label_pools, left_out).items():
        groups: _Groups = {}
        for node in members:
            family, patches = _traits(facts, [node]) or default or ("apt", "none")
            on_disk = facts.kubelet_on_disk(node) or node.kubelet
            key = (node.kubelet, on_disk, _programs(facts, node, way), family, patches, node.name in etcd_members)
            groups.setdefault((*key, node.name in drained), []).append(node)
        pools += _numbered(name, groups)
    return tuple(pools)


def _numbered(name: str, groups: _Groups) -> list[Pool]:
    """One pool for each group. If there are several, their names get a number."""
    pools = []
    for index, ((kubelet, on_disk, programs, family, patches, etcd, _), nodes) in enumerate(
        sorted(groups.items()), start=1
    ):
        pools.append(
            Pool(
                name=name if len(groups) == 1 else f"{name}-{index}",
                kubelet=kubelet,
                kubelet_on_disk=None if on_disk == kubelet else on_disk,
                programs=None if programs == kubelet else programs,
                packages=family,
                patches="standard" if patches == "standard" else "none",
                etcd_members=etcd,
                nodes=tuple(
                    PoolNode(name=node.name, uid=node.uid, address=node.internal_ip)
                    for node in sorted(nodes, key=by_zone)
                ),
            )
        )
    return pools


def _programs(facts: Facts, node: NodeObject, way: tuple[Version, Version]) -> Version:
    """The version for `Pool.programs`: that of the node's binaries which is furthest from the target.

    A run that stopped may have replaced the kubelet, but not the other binaries. If the kubelet is not at the target,
    or the plan keeps the version, this returns the kubelet's version.
    """
    start, to = way
    if node.kubelet != to or start == to:
        return node.kubelet
    versions = {to, *facts.programs(node)}
    return max(versions) if to < start else min(versions)


@dataclass(frozen=True, slots=True)
class ManagedEntries:
    """MachineDeployments, and Clusters with a topology, as the plan records them."""

    deployments: tuple[MachineDeployment, ...] = ()
    topologies: tuple[ClusterTopology, ...] = ()


def managed_of(facts: Facts) -> ManagedEntries:
    """Objects that this plan can upgrade. The check machine-deployments reports the others."""
    chosen = [entry for deployment in facts.machines.deployments if (entry := entry_of(deployment)) is not None]
    return ManagedEntries(
        tuple(sorted(chosen, key=lambda entry: (entry.namespace, natural_sort_key(entry.name)))),
        tuple(
            ClusterTopology(
                namespace=cluster.namespace,
                name=cluster.name,
                uid=cluster.uid,
                api=cluster.api,
                version=cluster.topology,
                kubelet=_older_kubelet(cluster.topology, facts.machines.members(cluster)),
            )
            for cluster in sorted(
                facts.machines.topologies, key=lambda cluster: (cluster.namespace, natural_sort_key(cluster.name))
            )
            if cluster.topology is not None and not cluster.paused
        ),
    )


def entry_of(deployment: DeploymentObject) -> MachineDeployment | None:
    """Record a MachineDeployment. None if it cannot be upgraded."""
    if deployment.version is None or deployment.paused or deployment.strategy not in {"RollingUpdate", "OnDelete"}:
        return None
    return MachineDeployment(
        namespace=deployment.namespace,
        name=deployment.name,
        uid=deployment.uid,
        api=deployment.api,
        replicas=deployment.rollout.wanted,
        version=deployment.version,
        kubelet=_older_kubelet(deployment.version, (deployment,)),
        strategy="OnDelete" if deployment.strategy == "OnDelete" else "RollingUpdate",
        max_surge=deployment.max_surge,
        max_unavailable=deployment.max_unavailable,
        owner=deployment.owner,
        topology=deployment.topology,
    )


def _older_kubelet(version: Version, groups: tuple[DeploymentObject, ...]) -> Version | None:
    """The oldest kubelet in the MachineDeployments that are not paused; None if none is older than `version`."""
    kubelets = (kubelet for group in groups if not group.paused for kubelet in group.kubelets.values())
    return min((kubelet for kubelet in kubelets if kubelet < version), default=None)


def component_version(facts: Facts, node: NodeObject, component: str) -> Version:
    """Version of a static pod on this node. PreflightError when it is not known."""
    for pod in facts.static_pods:
        if (pod.node, pod.component) == (node.name, component):
            version = image_version(pod.image)
            if version is not None:
                return version
            raise _unknown(node, component, Unknown(f"the tag of its image {pod.image} is not a version"))
    raise _unknown(node, component, Unknown("the API shows no mirror pod for it"))


def _traits(facts: Facts, nodes: Sequence[NodeObject]) -> tuple[str, str] | None:
    """Package family and patches of the first node for which they are known."""
    for node in nodes:
        host = facts.host_of(node.name)
        if isinstance(host.packages, Packages) and isinstance(host.kubeadm, Kubeadm):
            return host.packages.family, host.kubeadm.patches
    return None


def _admin_conf(facts: Facts, node: NodeObject) -> bool:
    host = facts.host_of(node.name)
    return isinstance(host.kubeadm, Kubeadm) and host.kubeadm.admin_conf


def _known[T](node: NodeObject, what: str, value: T | Unknown) -> T:
    if isinstance(value, Unknown):
        raise _unknown(node, what, value)
    return value


def _unknown(node: NodeObject, what: str, unknown: Unknown) -> PreflightError:
    return PreflightError(
        f"{node.name}: could not read {what}, which the plan must record: {unknown.reason}",
        fix="fix the error above, then plan again",
    )
