"""Creates simulated clusters: a sample, or the cluster that a plan was created for."""

from collections.abc import Sequence
from dataclasses import replace
from ipaddress import ip_address

from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.configuration import Configuration
from kubectl_upgrade.simulation.controllers.machines import Machines
from kubectl_upgrade.simulation.controllers.workloads import Workloads
from kubectl_upgrade.simulation.node import Node, SavedState, StaticPod, new_node
from kubectl_upgrade.simulation.releases import COMPONENTS, RELEASES
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    BUDGETS,
    CONFIG_MAPS,
    DAEMON_SETS,
    DEPLOYMENTS,
    LEASES,
    NAMESPACES,
)

# Addresses reserved for documentation (RFC 5737) and, for samples with thousands of workers, for benchmarks (RFC 2544):
# a command that is given an example plan cannot reach a real machine.
_CONTROL_PLANES = ip_address("192.0.2.11")
_WORKERS, _FIRST_RANGE_SIZE = ip_address("192.0.2.101"), 100
_MORE_WORKERS = ip_address("198.18.0.1")


def sample(
    control_planes: int = 3,
    workers: int = 3,
    version: str = "v1.34.4",
    seed: int = 0,
    *,
    pods_per_worker: int = 2,
) -> ModelCluster:
    """A healthy cluster as kubeadm makes it: cp1, cp2, … and w1, w2, … with stacked etcd and some workloads."""
    at = Version.parse(version)
    cluster = _with_controllers(Configuration(name="sample", version=at), seed)
    for index in range(control_planes):
        node = new_node(cluster.seed, f"cp{index + 1}", str(_CONTROL_PLANES + index), at, at)
        _make_control_plane(cluster, node, at)
        cluster.add_node(node, identity.uid(seed, "node", node.name))
    for index in range(workers):
        add_worker(cluster, f"w{index + 1}", str((_WORKERS if index < _FIRST_RANGE_SIZE else _MORE_WORKERS) + index))
    _furnish(cluster, uid=identity.uid(seed, "kube-system"), kube_proxy=at, pods_per_worker=pods_per_worker)
    # a network plugin, so that the tool finds one; it selects no node, because it needs no pods here
    name, image = "calico-node", "quay.io/calico/node:v3.33.0"
    network = objects.workload("DaemonSet", name, objects.KUBE_SYSTEM, image, labels={"k8s-app": name})
    network["spec"]["template"]["spec"]["nodeSelector"] = {"example.org/network": "calico"}
    cluster.store.add(DAEMON_SETS, network)
    return cluster


def add_worker(cluster: ModelCluster, name: str, address: str) -> None:
    """Add a worker at the cluster's version."""
    at = cluster.configuration.version
    cluster.add_node(new_node(cluster.seed, name, address, at, at), identity.uid(cluster.seed, "node", name))


def without_unmatchable_hashes(plan: Plan, cluster: ModelCluster) -> Plan:
    """Return the plan without the hashes that no simulated cluster can match.

    These are the hashes of its CA, of the objects that a rollback replaces, and of the configuration that is rolled
    out.
    """
    pinned = replace(plan.cluster, ca_hash=cluster.ca_hash)
    return replace(plan, cluster=pinned, replaced_objects=None, reviewed_configuration=None)


def from_plan(plan: Plan, seed: int = 0) -> ModelCluster:
    """Return the cluster that a plan was made for; see also `without_unmatchable_hashes`.

    What the plan does not say has kubeadm's defaults. Nodes use cgroup v1 if that was found there and waived.
    """
    pinned, fields = plan.cluster, plan.cluster_configuration
    on_v1 = {entry.node for entry in plan.preflight if entry.check == "cgroup-v1" and entry.result == "waived"}
    # when only kubelets are left to upgrade, `from` is the version of the oldest
    oldest = min(entry.versions.apiserver for entry in plan.control_planes)
    if unknown := sorted({oldest.line, pinned.from_.line, pinned.to.line} - RELEASES.keys()):
        raise UsageError(
            f"cannot rehearse this plan: the simulation covers {min(RELEASES)} to {max(RELEASES)}, not {unknown[0]}",
            fix="run `kubectl upgrade-cp prepare` with the plan, which tests it on the real cluster",
        )
    configuration = Configuration(
        name=pinned.name,
        version=max(pinned.from_, oldest),
        endpoint=fields.control_plane_endpoint,
        repository=fields.image_repository,
        etcd=fields.etcd,
        etcd_tag=fields.etcd_image_tag,
        etcd_repository=fields.etcd_image_repository,
        dns_repository=fields.dns_image_repository,
        dns_tag=fields.dns_image_tag,
        dns_disabled=fields.dns_disabled,
        proxy_disabled=fields.proxy_disabled,
        fail_cgroup_v1=not on_v1,
    )
    cluster = _with_controllers(configuration, seed)
    for entry in plan.control_planes:
        node = _pinned(cluster, entry)
        if plan.is_rollback:
            node.saved_states[entry.backup] = _saved_state(cluster, node, pinned.to)
        cluster.add_node(node, entry.uid, cordoned=entry.cordoned)
    for pool in plan.pools:
        for worker in pool.nodes:
            node = new_node(cluster.seed, worker.name, worker.address, pool.kubelet, pool.kubelet)
            node.family, node.patches = pool.packages, pool.patches
            node.packages["kubelet"] = pool.kubelet_on_disk or pool.kubelet
            node.packages["kubectl"] = pool.programs or pool.kubelet
            node.repository = "none" if pool.packages == "binary" else node.repository
            cluster.add_node(node, worker.uid)
    for node in cluster.nodes.values():
        node.cgroup = "v1" if node.name in on_v1 else "v2"
        node.kubelet.fail_cgroup_v1 = configuration.fail_cgroup_v1
    _furnish(cluster, uid=pinned.uid, kube_proxy=plan.control_planes[0].versions.kube_proxy, pods_per_worker=2)
    for topology in plan.cluster_topologies:
        cluster.machines.add_topology(topology)
    for deployment in plan.machine_deployments:
        cluster.machines.add_deployment(deployment)
    return cluster


def _saved_state(cluster: ModelCluster, node: Node, version: Version) -> SavedState:
    """Return a backup from when the control plane ran this version."""
    manifests = {component: (*cluster.manifest(node, component, version), "") for component in node.static_pods}
    configuration = replace(cluster.configuration, version=version)
    return SavedState(
        made=0,
        version=version,
        manifests=manifests,
        configuration=configuration,
        config_maps={name: objects.config_map(name, data) for name, data in objects.config_maps(configuration).items()},
        dns_resources=objects.DNS_RESOURCES,
        kubeadm_flags=(),
    )


def _with_controllers(configuration: Configuration, seed: int) -> ModelCluster:
    cluster = ModelCluster(configuration, seed=seed)
    cluster.workloads = Workloads(cluster)
    cluster.machines = Machines(cluster)
    return cluster


def _make_control_plane(cluster: ModelCluster, node: Node, version: Version) -> None:
    node.control_plane = node.admin_conf = True
    components: Sequence[str] = COMPONENTS
    if cluster.configuration.etcd == "stacked":
        node.etcd_member = identity.digest(cluster.seed, "etcd", node.name)[:16]
        cluster.leader = cluster.leader or node.name
    else:
        components = [component for component in COMPONENTS if component != "etcd"]
    for component in components:
        image, manifest_hash = cluster.manifest(node, component, version)
        node.static_pods[component] = StaticPod(manifest_image=image, manifest_hash=manifest_hash, image=image)


def _pinned(cluster: ModelCluster, entry: ControlPlane) -> Node:
    """Create a control plane node in the state that its entry in the plan records."""
    versions = entry.versions
    node = new_node(cluster.seed, entry.name, entry.address, versions.kubelet, versions.apiserver)
    node.host_key = entry.host_key
    node.packages["kubelet"] = versions.kubelet_on_disk or versions.kubelet
    node.family, node.repository = entry.packages, entry.repository
    node.held = list(entry.held)
    node.patches = entry.patches
    node.patches_hash = entry.manifests.patches or node.patches_hash
    _make_control_plane(cluster, node, versions.apiserver)
    repository = cluster.configuration.repository
    images = {
        "kube-apiserver": f"{repository}/kube-apiserver:{versions.apiserver}",
        "kube-controller-manager": f"{repository}/kube-controller-manager:{versions.controller_manager}",
        "kube-scheduler": f"{repository}/kube-scheduler:{versions.scheduler}",
        "etcd": f"{repository}/etcd:{versions.etcd}-0",
    }
    tag = cluster.configuration.etcd_tag
    if tag != "none":
        images["etcd"] = f"{repository}/etcd:{tag}"
    for component, static in node.static_pods.items():
        pin = getattr(entry.manifests, component.replace("-", "_"))
        static.image = static.manifest_image = images[component]
        static.manifest_hash = pin or static.manifest_hash
    if node.etcd_member:
        node.etcd_member = entry.etcd_member
    if not entry.ready:
        node.kubelet.active = False
        node.heartbeat_lost = float("-inf")
    return node


_DNS_REPLICAS = 2
_GUARDED_REPLICAS = 3


def _furnish(cluster: ModelCluster, *, uid: str, kube_proxy: Version | None, pods_per_worker: int) -> None:
    """Add kubeadm's configuration and add-ons, and some workloads, to a cluster that has its nodes.

    `uid` is that of kube-system; without `kube_proxy` there is no kube-proxy.
    """
    kube_system = objects.namespace(objects.KUBE_SYSTEM)
    kube_system["metadata"]["uid"] = uid
    cluster.store.add(NAMESPACES, kube_system)
    for name in ("default", "kube-public", "kube-node-lease"):
        cluster.store.add(NAMESPACES, objects.namespace(name))
    cluster.publish_configuration()
    cluster.store.add(CONFIG_MAPS, objects.config_map("kube-root-ca.crt", {"ca.crt": cluster.ca}))
    leader = cluster.control_planes[0].name
    for name in ("kube-controller-manager", "kube-scheduler"):
        cluster.store.add(LEASES, objects.lease(name, leader))
    _add_ons(cluster, kube_proxy)
    _workloads(cluster, pods_per_worker)


def _add_ons(cluster: ModelCluster, kube_proxy: Version | None) -> None:
    configuration = cluster.configuration
    if kube_proxy is not None:
        proxy = configuration.component_image("kube-proxy", kube_proxy)
        _daemon_set(cluster, "kube-proxy", objects.KUBE_SYSTEM, proxy)
        cluster.store.add(CONFIG_MAPS, objects.config_map("kube-proxy", {"config.conf": objects.KUBE_PROXY}))
    image = configuration.coredns_image(configuration.version)
    cluster.store.add(CONFIG_MAPS, objects.config_map("coredns", {"Corefile": objects.COREFILE}))
    _deployment(cluster, "coredns", objects.KUBE_SYSTEM, image, label="kube-dns", replicas=_DNS_REPLICAS, anywhere=True)


def _workloads(cluster: ModelCluster, pods_per_worker: int) -> None:
    """Add a DaemonSet on all nodes, pods that can move freely, and pods with a PodDisruptionBudget."""
    for name in ("monitoring", "shop", "payments"):
        cluster.store.add(NAMESPACES, objects.namespace(name))
    _daemon_set(cluster, "log-agent", "monitoring", "example.org/log-agent:1")
    workers = sum(not node.control_plane for node in cluster.nodes.values())
    if workers:
        _deployment(cluster, "web", "shop", "example.org/web:1", label="web", replicas=workers * pods_per_worker)
    # with a single worker, pods with a PDB could not be rescheduled, so its drain would never finish
    if workers > 1:
        _deployment(cluster, "ledger", "payments", "example.org/ledger:1", label="ledger", replicas=_GUARDED_REPLICAS)
        budget = objects.budget("ledger", "payments", labels={"k8s-app": "ledger"}, max_unavailable=1)
        cluster.store.add(BUDGETS, budget)


def _daemon_set(cluster: ModelCluster, name: str, space: str, image: str) -> None:
    obj = objects.workload("DaemonSet", name, space, image, labels={"k8s-app": name})
    if name == "kube-proxy":
        obj["spec"]["template"]["spec"]["hostNetwork"] = True
    cluster.store.add(DAEMON_SETS, obj)
    for node in cluster.nodes:
        cluster.workloads.start(obj, node, anywhere=True, at_once=True)


def _deployment(  # noqa: PLR0913 - a deployment is all of these
    cluster: ModelCluster, name: str, space: str, image: str, *, label: str, replicas: int, anywhere: bool = False
) -> None:
    obj = objects.workload("Deployment", name, space, image, labels={"k8s-app": label}, replicas=replicas)
    if name == "coredns":
        obj["spec"]["template"]["spec"]["containers"][0]["resources"] = objects.DNS_RESOURCES
    cluster.store.add(DEPLOYMENTS, obj)
    replica_set = cluster.workloads.replica_set(obj)
    for _ in range(replicas):
        cluster.workloads.start(replica_set, anywhere=anywhere, at_once=True)
