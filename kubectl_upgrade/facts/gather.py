"""Reads all facts of a cluster from its API and its nodes, and changes nothing."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Literal, cast

from kubectl_upgrade.facts.add_ons import kube_proxy_gates, read_add_ons, read_kube_proxy
from kubectl_upgrade.facts.admission.dry_runs import pod_security_level, read_admission
from kubectl_upgrade.facts.certificates import CA_PATH, ca_hash, read_unsigned_kubelets
from kubectl_upgrade.facts.hosts import FACTS, Asked
from kubectl_upgrade.facts.hosts.packages import images_question
from kubectl_upgrade.facts.kubeadm import cluster_configuration, kubelet_config
from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.read import read_machines
from kubectl_upgrade.facts.machines.settings import with_settings
from kubectl_upgrade.facts.network import read_pod_network
from kubectl_upgrade.facts.nodes import read_nodes_apart
from kubectl_upgrade.facts.pods.affinity import PartnerReader
from kubectl_upgrade.facts.pods.controllers import read_controllers
from kubectl_upgrade.facts.pods.placement import read_volumes
from kubectl_upgrade.facts.pods.read import (
    by_namespace,
    read_advertised_endpoint,
    read_moving_pods,
    read_pdbs,
    read_static_pods,
)
from kubectl_upgrade.facts.probe_hosts import probe_hosts, probe_nodes
from kubectl_upgrade.model.cluster.apiserver import Admission
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.cluster.machines import Machines
from kubectl_upgrade.model.cluster.network import PodNetwork
from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject, Pdb, nodes_to_drain
from kubectl_upgrade.model.cluster.placement import Volumes
from kubectl_upgrade.model.cluster.workloads import Controllers
from kubectl_upgrade.model.errors import NotFoundError, PreflightError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.names import NAMESPACE
from kubectl_upgrade.model.unknown import NOT_ASKED, Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Cluster, Json, Machine, World

type ProbeWorkers = Literal["auto", "all", "sample", "none"]

ON_CONTROL_PLANES = tuple(name for name, fact in FACTS.items() if not fact.on_demand)
# `auto` probes every worker up to this number, and a sample in larger clusters
MANY_WORKERS = 200
SAMPLE = 10
_NOTHING_DRAINED = Unknown("not asked: nothing is drained", needed=False)


async def gather(
    world: World,
    *,
    probe_workers: ProbeWorkers = "auto",
    target: Version | None = None,
    config: KubeadmConfig | None = None,
    on_demand: tuple[str, ...] = (),
) -> Facts:
    """Reads everything that checks and the planner need.

    `target`: the target version, if it is known. Pods and PodDisruptionBudgets are not read if no node will be drained.
    `config`: the cluster's kubeadm-config, if it was already read. `on_demand`: additional node facts, with their
    arguments, to read in the same round trip.

    An unreachable node is Unknown in `hosts`. Raises ApiError if the API is unavailable, and PreflightError if kubeadm
    did not create the cluster.
    """
    api = world.cluster
    config = config or await read_kubeadm_config(api)
    (
        (namespace, ca, kubelets),
        (proxy, (nodes, virtual), pods, add_ons),
        machine_objects,
    ) = await asyncio.gather(
        asyncio.gather(
            api.get(NAMESPACE),
            api.get(CA_PATH),
            _required_config_map(api, kubelet_config.PATH),
        ),
        asyncio.gather(
            read_kube_proxy(api),
            read_nodes_apart(api),
            read_static_pods(api),
            read_add_ons(api),
        ),
        read_machines(api),
    )
    machines = await with_settings(api, objects_of_cluster(machine_objects, nodes))
    # with external etcd there is no member to ask on a control plane
    usual = ("external-etcd" if name == "etcd" and config.etcd == "external" else name for name in ON_CONTROL_PLANES)
    hosts, (moving, budgets, controllers, volumes), (network, admission) = await asyncio.gather(
        _hosts(
            world,
            in_place(nodes, machines),
            probe_workers,
            (*usual, *on_demand),
        ),
        _drains(api, nodes, None if target and machines.replaced(target) else target, machines),
        _network_and_admission(api, nodes, pod_security_level(namespace, pods), config.image_repository),
    )
    return Facts(
        uid=namespace["metadata"]["uid"],
        ca_hash=ca_hash(ca),
        kubeadm_config=config,
        fail_cgroup_v1=kubelet_config.fail_cgroup_v1(kubelets),
        fail_swap_on=kubelet_config.fail_swap_on(kubelets),
        static_pod_path=kubelet_config.static_pod_path(kubelets),
        kubelet_config_changed=kubelet_config.last_change(kubelets),
        kubelet_config_uploaded=kubelet_config.last_upload(kubelets),
        kube_proxy=proxy,
        nodes=nodes,
        virtual_nodes=virtual,
        static_pods=pods,
        hosts=hosts,
        client_node=next((node.name for node in nodes if world.runs_on(Machine(node.name, node.internal_ip))), ""),
        add_ons=add_ons,
        network=network,
        unsigned_kubelets=await read_unsigned_kubelets(api) if kubelet_config.server_tls_bootstrap(kubelets) else (),
        configured={"kubelet-config": kubelet_config.feature_gates(kubelets), **kube_proxy_gates(add_ons)},
        pods=moving,
        budgets=budgets,
        controllers=controllers,
        volumes=volumes,
        admission=admission,
        machines=machines,
        kubelet_values=kubelet_config.plain_values(kubelets),
    )


async def read_kubeadm_config(api: Cluster) -> KubeadmConfig:
    """The cluster's kubeadm-config. If it has no controlPlaneEndpoint, the address of an API server is filled in."""
    config = cluster_configuration.kubeadm_config(await _required_config_map(api, cluster_configuration.PATH))
    if config.control_plane_endpoint:
        return config
    return replace(config, control_plane_endpoint=await read_advertised_endpoint(api))


async def ask_for_images(world: World, facts: Facts, wanted: Iterable[str]) -> Facts:
    """Adds to the facts whether control planes can pull these images. Images that are known already are not asked for
    again.
    """
    before = {name: host.images for name, host in facts.known_hosts.items()}
    known = {image for images in before.values() if not isinstance(images, Unknown) for image in images}
    question = images_question(image for image in wanted if image not in known)
    if not question:
        return facts
    machines = [Machine(node.name, node.internal_ip) for node in facts.control_planes if node.name in before]
    hosts = dict(facts.hosts)
    for name, host in (await probe_hosts(world.nodes, machines, question)).items():
        images = host if isinstance(host, Unknown) else host.images
        hosts[name] = replace(cast("HostFacts", hosts[name]), images=_together(before[name], images))
    return replace(facts, hosts=hosts)


async def ask_for_drains(world: World, facts: Facts) -> Facts:
    """Adds pods and PodDisruptionBudgets to the facts, if they were left out because no drain was expected."""
    if facts.pods != _NOTHING_DRAINED:
        return facts
    pods, budgets, controllers, volumes = await _drains(world.cluster, facts.nodes, None, facts.machines)
    return replace(facts, pods=pods, budgets=budgets, controllers=controllers, volumes=volumes)


async def ask_others_for_objects(world: World, facts: Facts) -> Facts:
    """Add to the facts what kubeadm would change in its API objects, if the first control plane could not report it.
    One successful control plane is enough, and each attempt makes two API requests per object.
    """
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if isinstance(host, HostFacts):
            objects = host.kubeadm_objects
            if objects == NOT_ASKED:
                machine = Machine(node.name, node.internal_ip)
                answer = (await probe_hosts(world.nodes, [machine], ("kubeadm-objects",)))[node.name]
                objects = answer if isinstance(answer, Unknown) else answer.kubeadm_objects
                facts = replace(facts, hosts={**facts.hosts, node.name: replace(host, kubeadm_objects=objects)})
            if not isinstance(objects, Unknown):
                break
    return facts


def _together(
    before: Maybe[Mapping[str, ImageSeen]], more: Maybe[Mapping[str, ImageSeen]]
) -> Maybe[Mapping[str, ImageSeen]]:
    """Merge two answers about images. If one of them is Unknown, return the other."""
    if isinstance(before, Unknown):
        return more
    return before if isinstance(more, Unknown) else {**before, **more}


def in_place(nodes: Sequence[NodeObject], machines: Machines) -> list[NodeObject]:
    """The nodes that are upgraded in place: control planes, and workers without a Machine. The node of a Machine is
    replaced, and may not accept ssh.
    """
    return [node for node in nodes if node.control_plane or node.name not in machines.owners]


def sample(workers: Sequence[NodeObject]) -> list[NodeObject]:
    """Up to SAMPLE workers of each kubelet version, spread over their names; always the same ones."""
    chosen: list[NodeObject] = []
    for _, group in groupby(sorted(workers, key=lambda node: (node.kubelet, node.name)), lambda node: node.kubelet):
        members = list(group)
        stride = -(-len(members) // SAMPLE)
        chosen += members[::stride]
    return chosen


async def _hosts(
    world: World,
    objects: Sequence[NodeObject],
    workers: ProbeWorkers,
    wanted: tuple[str, ...],
) -> dict[str, Maybe[HostFacts]]:
    """Read the `wanted` facts from all control planes and the chosen workers, and `health` from NotReady nodes."""
    control_planes = [node for node in objects if node.control_plane]
    chosen = _chosen([node for node in objects if not node.control_plane and not node.windows], workers)
    if len(control_planes) > 1:
        wanted = _asked_on(wanted, "all", "control-planes", "one-control-plane")
    first, others, on_workers = await asyncio.gather(
        probe_nodes(world, control_planes[:1], wanted),
        probe_nodes(world, control_planes[1:], _asked_on(wanted, "all", "control-planes")),
        probe_nodes(world, chosen, _asked_on(wanted, "all")),
    )
    hosts = first | others | on_workers
    not_ready = [node for node in objects if not node.ready and isinstance(hosts.get(node.name), HostFacts)]
    for name, answer in (await probe_nodes(world, not_ready, ("health",))).items():
        health = answer if isinstance(answer, Unknown) else answer.health
        hosts[name] = replace(cast("HostFacts", hosts[name]), health=health)
    return hosts


def _asked_on(facts: Sequence[str], *nodes: Asked) -> tuple[str, ...]:
    """The facts that are asked on these kinds of nodes. A fact's name may be followed by its arguments."""
    return tuple(fact for fact in facts if FACTS[fact.partition(" ")[0]].on in nodes)


def _chosen(workers: Sequence[NodeObject], how: ProbeWorkers) -> Sequence[NodeObject]:
    if how == "none":
        return ()
    if how == "sample" or (how == "auto" and len(workers) > MANY_WORKERS):
        sampled = sample(workers)
        return [*sampled, *sample([node for node in workers if not node.ready and node not in sampled])]
    return workers


async def _network_and_admission(
    api: Cluster, nodes: Sequence[NodeObject], level: str, repository: str
) -> tuple[Maybe[PodNetwork], Admission]:
    network = await read_pod_network(api, nodes)
    daemons = () if isinstance(network, Unknown) else network.daemons
    first = next((node.name for node in nodes if node.control_plane), "")
    return network, await read_admission(api, level, repository, first, daemons)


async def _drains(
    api: Cluster, nodes: Sequence[NodeObject], target: Version | None, machines: Machines
) -> tuple[Maybe[tuple[MovingPod, ...]], Maybe[tuple[Pdb, ...]], Controllers, Maybe[Volumes]]:
    """The pods that drains will evict, with their PodDisruptionBudgets, controllers and volumes. All pods are listed in
    pages, because one request per node would mean thousands of requests.
    """
    if target is not None and not nodes_to_drain(nodes, target):
        return _NOTHING_DRAINED, _NOTHING_DRAINED, Controllers(), {}
    matchers = await read_pdbs(api)
    pods = await read_moving_pods(api, by_namespace(matchers))
    if not isinstance(pods, Unknown):
        partners = PartnerReader(api)
        pods = tuple([await partners.with_partners(pod) for pod in pods])
    controllers = await read_controllers(api, () if isinstance(pods, Unknown) else {pod.kind for pod in pods})
    pdbs = matchers if isinstance(matchers, Unknown) else tuple(matcher.budget for matcher in matchers)
    has_claims = not isinstance(pods, Unknown) and any(pod.claims for pod in pods)
    return pods, pdbs, controllers, await read_volumes(api) if has_claims or machines.owners else {}


async def _required_config_map(api: Cluster, path: str) -> Json:
    try:
        return await api.get(path)
    except NotFoundError as error:
        raise PreflightError(
            f"the ConfigMap kube-system/{path.rpartition('/')[2]} does not exist: either kubeadm did not create this "
            "cluster, or the ConfigMap was deleted",
            "kubeadm cannot upgrade a cluster without it: restore it with `kubeadm init phase upload-config`",
        ) from error
