"""Reports the state of the cluster after an abort, and the commands that finish the upgrade or roll it back."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.advice.continuing import plan_command
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.add_ons import read_kube_proxy
from kubectl_upgrade.facts.gather import read_kubeadm_config
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.read import read_static_pods
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import AccessError, PreflightError
from kubectl_upgrade.model.facts import HostFacts, Kubeadm
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.plan_again import plan_again
from kubectl_upgrade.planner.selection.backups import backups_of, choose_backups
from kubectl_upgrade.steps.targets import NodeTarget, machine
from kubectl_upgrade.text.formatting import natural_sort_key, some_of
from kubectl_upgrade.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class _ClusterState:
    """The state of the cluster after the run ended. Parts that could not be read are missing."""

    nodes: tuple[NodeObject, ...]
    servers: Mapping[str, Version]
    """the version of each API server by node"""
    etcd: Mapping[str, str]
    """the version of each stacked etcd member by node"""
    emulated: Mapping[str, str]
    """control plane → the minor version that it emulates"""
    config: Version
    """the version in kubeadm-config"""
    kube_proxy: Maybe[Version]
    hosts: Mapping[str, Maybe[HostFacts]]

    @property
    def uniform(self) -> bool:
        """Whether everything is at one version, without emulation."""
        versions = {*self.servers.values(), *(node.kubelet for node in self.nodes), self.config}
        versions |= set(filter(None, map(self.installed, self.nodes))) | {old for _, old in self.left}
        versions |= set() if isinstance(self.kube_proxy, Unknown) else {self.kube_proxy}
        return len(versions) == 1 and not self.emulated

    @property
    def left(self) -> tuple[tuple[str, Version], ...]:
        """Nodes that have a binary or package older than their kubelet, each with that version."""
        programs = {name: host.programs for name, host in self.hosts.items() if isinstance(host, HostFacts)}
        oldest = ((node, min(programs.get(node.name, ()), default=node.kubelet)) for node in self.nodes)
        return tuple((node.name, version) for node, version in oldest if version < node.kubelet)

    def installed(self, node: NodeObject) -> Version | None:
        """The version of the kubelet on the node's disk."""
        host = self.hosts.get(node.name)
        return host.kubeadm.kubelet if isinstance(host, HostFacts) and isinstance(host.kubeadm, Kubeadm) else None


async def report_remaining_state(run: Run, targets: Sequence[NodeTarget], without: Collection[str]) -> None:
    """Report the state of the cluster and of the nodes that the run changed. A failure does not affect the abort."""
    try:
        seen = await _read_state(run.world, [target for target in targets if target.name not in without])
    except (AccessError, PreflightError) as error:
        run.note(f"cannot determine the state of the cluster: {error.message}")
        return
    for line in (*_state(seen), *_etcd(seen), *_newer_kubeadm(seen), *_next_commands(run.plan, seen, without)):
        run.note(line)


async def _read_state(world: World, targets: Sequence[NodeTarget]) -> _ClusterState:
    pods = await read_static_pods(world.cluster)
    images = {pod.node: image_version(pod.image) for pod in pods if pod.component == "kube-apiserver"}
    servers = {name: version for name, version in images.items() if version is not None}
    etcd = {pod.node: _etcd_version(pod.image) for pod in pods if pod.component == "etcd"}
    # A mirror pod can be a minute out of date after a restart, so the components' own answers take precedence.
    control_planes = [machine(target) for target in targets if isinstance(target, ControlPlane)]
    for name, host in (await probe_hosts(world.nodes, control_planes, ("apiserver", "etcd"))).items():
        if isinstance(host, HostFacts) and isinstance(host.apiserver, Apiserver) and host.apiserver.version:
            servers[name] = host.apiserver.version
        if isinstance(host, HostFacts) and isinstance(host.etcd, Etcd):
            etcd[name] = host.etcd.version
    if not servers:
        raise PreflightError("the API does not show the version of any kube-apiserver")
    return _ClusterState(
        nodes=tuple(node for node in await read_nodes(world.cluster) if not node.windows),
        servers=servers,
        etcd=etcd,
        emulated={pod.node: pod.emulated for pod in pods if pod.emulated},
        config=(await read_kubeadm_config(world.cluster)).kubernetes_version,
        kube_proxy=await read_kube_proxy(world.cluster),
        hosts=await probe_hosts(world.nodes, list(map(machine, targets)), ("kubeadm", "packages", "backups")),
    )


def _state(seen: _ClusterState) -> Iterator[str]:
    if seen.uniform:
        yield f"API servers, kubelets, kubeadm's ConfigMaps and kube-proxy are all at {seen.config}"
        return
    yield f"API servers run {_by_version(seen.servers.items())}"
    if seen.emulated:
        yield f"control planes keep emulating {_grouped(seen.emulated.items())} until a new plan finalizes the upgrade"
    yield f"kubelets run {_by_version((node.name, node.kubelet) for node in seen.nodes)}"
    for node in seen.nodes:
        yield from _not_started(seen, node)
    for name, version in seen.left:
        yield f"{name}: kubeadm, kubectl or the kubelet's package is at {version}"
    yield f"kubeadm's ConfigMaps are at {seen.config}"
    if not isinstance(seen.kube_proxy, Unknown):
        yield f"kube-proxy runs {seen.kube_proxy}"


def _etcd(seen: _ClusterState) -> Iterator[str]:
    if seen.etcd:
        yield f"etcd runs {_grouped(sorted(seen.etcd.items()))}"


def _etcd_version(image: str) -> str:
    """`3.6.5` for the tags `3.6.5-0` and `v3.6.5`, and the whole name for an image without such a tag."""
    tag = re.search(r":v?(3\.\d+\.\d+)", image)
    return tag[1] if tag else image


def _newer_kubeadm(seen: _ClusterState) -> Iterator[str]:
    """Report the nodes on which the run has only installed kubeadm, or switched the package repository."""
    binaries, repositories = defaultdict[Version, list[str]](list), defaultdict[str, list[str]](list)
    for node in sorted(seen.nodes, key=lambda node: natural_sort_key(node.name)):
        host, kubelet = seen.hosts.get(node.name), seen.installed(node)
        if not isinstance(host, HostFacts) or kubelet is None:
            continue
        if isinstance(host.kubeadm, Kubeadm) and host.kubeadm.kubeadm and host.kubeadm.kubeadm > kubelet:
            binaries[host.kubeadm.kubeadm].append(node.name)
        if not isinstance(host.packages, Unknown) and host.packages.repository not in {"none", kubelet.line}:
            repositories[host.packages.repository].append(node.name)
    for version, names in binaries.items():
        yield f"kubeadm {version} stays installed on {some_of(names)}, where it is newer than the kubelet"
    for minor, names in repositories.items():
        yield f"the package repository stays at {minor} on {some_of(names)}, which is not the kubelet's minor version"


def _not_started(seen: _ClusterState, node: NodeObject) -> Iterator[str]:
    """Report an installed kubelet that is not running yet. The next restart starts it, even if the API is older."""
    installed = seen.installed(node)
    if installed is None or installed == node.kubelet:
        return
    message = f"{node.name}: kubelet {installed} is installed and will start when the node restarts"
    server = seen.servers.get(node.name, min(seen.servers.values()))
    if installed.minors_above(server) > 0:
        message += f"; it is newer than the API server that it uses ({server})"
        message += f". To revert it, downgrade the kubelet on that node to {node.kubelet}"
    yield message


def _next_commands(plan: Plan, seen: _ClusterState, without: Collection[str]) -> Iterator[str]:
    """Yield the commands that take the whole cluster to one version: the newer version of the run, or the older one."""
    skipped = [node.name for node in seen.nodes if node.name in without and not node.control_plane]
    again = plan_again(plan, reached=min(seen.servers.values()), exclude=skipped)
    if plan.is_maintenance:
        yield f"to continue with the remaining nodes: {again}"
        return
    older, newer = sorted((plan.cluster.from_, plan.cluster.to))
    up, back = ("upgrade again", "finish the rollback") if plan.is_rollback else ("finish the upgrade", "roll back")
    newest = max(seen.servers.values())
    if not (seen.uniform and newest == newer):
        yield f"to {'upgrade' if seen.uniform else up}: {plan_command(newer) if plan.is_rollback else again}"
    if seen.uniform and newest == older:
        return
    try:
        choose_backups(newest, backups_of(seen.hosts, [node.name for node in plan.control_planes]))
    except PreflightError as error:
        if newest == older:
            yield f"to {back}: {plan_command(older)}"
        else:
            yield error.message
    else:
        yield f"to {back}: {again if plan.is_rollback else 'kubectl upgrade-cp rollback -o rollback.yaml'}"


def _by_version(versions: Iterable[tuple[str, Version]]) -> str:
    """Format as `v1.37.3 (cp1), v1.36.3 (cp2, cp3)`. If there is only one version, the nodes are omitted."""
    return _grouped((name, str(version)) for name, version in sorted(versions, key=lambda pair: pair[1], reverse=True))


def _grouped(pairs: Iterable[tuple[str, str]]) -> str:
    groups = defaultdict[str, list[str]](list)
    for name, what in pairs:
        groups[what].append(name)
    if len(groups) == 1:
        return next(iter(groups))
    return ", ".join(f"{what} ({some_of(sorted(names, key=natural_sort_key))})" for what, names in groups.items())
