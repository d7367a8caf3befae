"""Nodes, kubelets and static pods that restart. Nodes may also lose their network, or leave the cluster."""

import asyncio

from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.node_events import record_removal
from kubectl_upgrade.simulation.controllers.readmission import readmit_pods
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, NODES, Location

# seconds
# the Node shows the new version some seconds after the kubelet's restart (lab)
REPORTED_AFTER = 3.0
# A kubelet of another minor gives static pods new uids and replaces them. That takes this long (lab: 3 to 12 s).
STATIC_PODS_REPLACED = 6.0


def start_kubelet(cluster: ModelCluster, node: Node) -> str | None:
    """Start the installed kubelet. Return why it refuses to start; None when it runs."""
    kubelet, version = node.kubelet, node.packages["kubelet"]
    refusal = node.why_kubelet_refuses(version)
    kubelet.active = refusal is None
    if refusal is None:
        if kubelet.version.line != version.line:
            _replace_all_static_pods(cluster, node)
        kubelet.version, kubelet.restarts, kubelet.log = version, 0, ()
        kubelet.via_endpoint = kubelet.conf_via_endpoint
        readmit_pods(cluster, node)
        cluster.later(REPORTED_AFTER, lambda: _report(cluster, node))
    else:
        kubelet.restarts += 1
        kubelet.log = (f'E0101 run.go:72] "command failed" err="{refusal}"',)
    cluster.settle(node)
    return refusal


def _replace_all_static_pods(cluster: ModelCluster, node: Node) -> None:
    """Replace all static pods at once, even while other control planes replace theirs."""
    for component in node.static_pods:
        node.work.append(cluster.spawn(replace_static_pod(cluster, node, component, down=STATIC_PODS_REPLACED)))


def _report(cluster: ModelCluster, node: Node) -> None:
    if node.kubelet.active and node.name in cluster.nodes:
        node.kubelet.reported, node.kubelet.reported_boot_id = node.kubelet.version, node.boot_id
        cluster.store.touch(cluster.node_object(node))


async def replace_static_pod(cluster: ModelCluster, node: Node, component: str, *, down: float) -> None:
    """Replace a static pod, because its manifest or the kubelet's own minor has changed."""
    static = node.static_pods[component]
    static.replaced = True
    try:
        await asyncio.sleep(1)
        if component == "etcd":
            _note_others_replaced(cluster, node)
        static.running = False
        cluster.show_static_pod(node, component)
        await asyncio.sleep(down)
        static.image = static.manifest_image
        static.running = True
        cluster.show_static_pod(node, component)
    finally:
        static.replaced = False


def _note_others_replaced(cluster: ModelCluster, node: Node) -> None:
    for other in cluster.control_planes:
        if other is not node and "etcd" in other.static_pods and other.static_pods["etcd"].replaced:
            cluster.stopped_together.append(f"etcd was replaced on {node.name} and {other.name} at once")


# seconds
BOOT = 30.0
STATIC_PODS_START = 15.0


def cut_ssh(cluster: ModelCluster, node: Node, seconds: float) -> None:
    """Close all ssh connections to the node, and refuse new ones for `seconds`. What runs there continues."""
    node.cuts += 1
    node.cut_until = max(node.cut_until, cluster.now + seconds)


def reboot(cluster: ModelCluster, node: Node) -> None:
    """Stop the machine at once, and boot it again with a new boot id."""
    if not node.up:
        return
    _power_off(node)
    node.kubelet.active = False
    for component, static in node.static_pods.items():
        static.running = False
        cluster.show_static_pod(node, component)
    cluster.settle(node)
    cluster.later(node.boot_seconds or BOOT, lambda: _boot(cluster, node))


def join(cluster: ModelCluster, node: Node) -> None:
    """Add a worker, and start the pods that every node has."""
    cluster.add_node(node, identity.uid(cluster.seed, "node", node.name))
    cluster.node_object(node)["metadata"]["creationTimestamp"] = cluster.timestamp(cluster.now)
    for daemon_set in list(cluster.store.within(DAEMON_SETS)):
        cluster.workloads.start(daemon_set, node.name, anywhere=True, at_once=cluster.now == 0)


def leave(cluster: ModelCluster, node: Node) -> None:
    """Permanently remove a worker, with its Node and pods, as an autoscaler does."""
    record_removal(cluster, node)
    _power_off(node)
    del cluster.nodes[node.name]
    for pod in cluster.store.pods_on(node.name):
        cluster.workloads.forget(pod)
    cluster.store.delete(Location(NODES, "", node.name), cluster.node_object(node)["metadata"]["uid"])


def _power_off(node: Node) -> None:
    node.up = False
    node.cuts += 1
    work, node.work = node.work, []
    for task in work:
        task.cancel()


def _boot(cluster: ModelCluster, node: Node) -> None:
    node.boots += 1
    node.boot_id = identity.uid(cluster.seed, "boot", node.name, node.boots)
    node.up, node.boot_seconds, node.kernel = True, 0, node.next_kernel
    node.put_back()
    if start_kubelet(cluster, node) is None:
        cluster.later(STATIC_PODS_START, lambda: _start_static_pods(cluster, node, node.boots))


def _start_static_pods(cluster: ModelCluster, node: Node, boots: int) -> None:
    if not node.up or node.boots != boots:
        return
    for component, static in node.static_pods.items():
        static.image = static.manifest_image
        static.running = True
        cluster.show_static_pod(node, component)
