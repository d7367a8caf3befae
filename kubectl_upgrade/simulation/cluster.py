"""The simulated cluster: its nodes, its API objects, and how they affect each other."""

import asyncio
from collections.abc import Callable, Container, Coroutine
from datetime import UTC, datetime, timedelta
from typing import Any

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.model.errors import NodeUnreachableError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.configuration import Configuration
from kubectl_upgrade.simulation.faults import Faults, UnplannedError
from kubectl_upgrade.simulation.interfaces import Landed, MachineControllers, PodControllers, Process
from kubectl_upgrade.simulation.node import ActionRecord, Node
from kubectl_upgrade.simulation.releases import NEWEST_PATCH
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, NODES, PODS
from kubectl_upgrade.simulation.resources.store import Store
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.world import HookCall, Json

# in the lab, a Node stayed Ready for about 40 s after its kubelet had died
NOT_READY_AFTER = 40.0


class ModelCluster:
    """A kubeadm cluster as plain data, with the rules by which its parts affect each other.

    Use it on one event loop only: its tasks belong to that loop.
    """

    workloads: PodControllers
    machines: MachineControllers

    def __init__(self, configuration: Configuration, *, seed: int = 0) -> None:
        self.configuration = configuration
        self.seed = seed
        self.epoch = datetime(2026, 1, 1, tzinfo=UTC)
        """the wall clock's time at virtual time 0; may be set before the run"""
        self.nodes: dict[str, Node] = {}
        self.control_planes: list[Node] = []
        self.store = Store(seed)
        self.faults = Faults(seed)
        self.folder = Folder(seed)
        """the operator's state directory"""
        self.trace: list[ActionRecord] = []
        self.traces_facts = False
        """whether the trace has the node's facts before and after each action, which costs time and memory"""
        self.hook_calls: list[HookCall] = []
        self.clients: list[Process] = []
        self.landed: list[Landed] = []
        """every change by a client, in the order in which they took effect"""
        self.stopped_together: list[str] = []
        """messages about etcd members that were replaced at the same time, which costs three members their quorum"""
        self.api_cut_until = 0.0
        self.denied: set[str] = set()
        """permissions that the operator lacks, such as `create pods/eviction`"""
        self.interceptors: list[Callable[[str, str], None]] = []
        """they get the verb and the path of each API request, and may refuse it with an ApiError, as a webhook does"""
        self.external_etcd_up = True
        self.external_etcd_authenticates = False
        """the state of an etcd that kubeadm does not manage"""
        self.newest_patches = dict(NEWEST_PATCH)
        """minor → the newest patch that the package repository offers"""
        self.withdrawn: set[str] = set()
        """versions that the package repository does not offer; `all`: it does not answer"""
        self.registry_up = True
        self.missing_images: set[str] = set()
        """images that their registry lacks, or the beginnings of their names"""
        self.leader = ""
        """the node whose etcd member is the leader; empty without quorum"""
        self.ca, self.ca_hash = identity.authority(seed, configuration.name)
        self._by_address: dict[str, Node] = {}
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._bug: BaseException | None = None
        self._asked = 0

    # time and tasks

    @property
    def now(self) -> float:
        """Seconds of virtual time; 0 before the loop runs."""
        try:
            return asyncio.get_running_loop().time()
        except RuntimeError:
            return 0.0

    def timestamp(self, seconds: float) -> str:
        """A virtual time, as the API writes it."""
        return f"{self.epoch + timedelta(seconds=seconds):%Y-%m-%dT%H:%M:%SZ}"

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run a task in the background. The next call of the World raises its error, if any."""
        task = asyncio.get_running_loop().create_task(work)
        self._tasks[task] = None
        task.add_done_callback(self._ended)
        return task

    def later(self, seconds: float, function: Callable[[], None]) -> None:
        def call() -> None:
            try:
                function()
            except Exception as bug:  # noqa: BLE001 - a timer has no caller: the next call of the World raises it
                self._bug = bug

        asyncio.get_running_loop().call_later(seconds, call)

    def _ended(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        if not task.cancelled() and task.exception() is not None:
            self._bug = task.exception()

    def raise_bug(self) -> None:
        if self._bug is not None:
            raise self._bug

    # nodes

    def add_node(self, node: Node, uid: str, *, cordoned: bool = False) -> None:
        if node.name in self.nodes or node.address in self._by_address:
            raise UnplannedError(f"two nodes are called {node.name} or live at {node.address}")
        self.nodes[node.name] = node
        if node.control_plane:
            self.control_planes.append(node)
        self._by_address[node.address] = node
        self.store.add(NODES, objects.node_object(node, uid, cordoned=cordoned))
        for component in node.static_pods:
            self.store.add(PODS, objects.mirror_pod(node, component))

    def connect(self, address: str) -> Node:
        """Return the node that ssh reaches at this address."""
        node = self._by_address.get(address)
        if node is None or not node.up or self.now < node.cut_until:
            raise NodeUnreachableError(
                f"ssh to {address}: connect to host {address} port 22: No route to host",
                fix="check that the machine is up, then run apply again",
            )
        return node

    def ready(self, node: Node) -> bool:
        """Whether the Node is Ready. The node controller notices a silent kubelet only after a while."""
        return node.heartbeat_lost is None or self.now - node.heartbeat_lost < NOT_READY_AFTER

    def settle(self, node: Node) -> None:
        """Update etcd's leader and the kubelets' heartbeats after something started or stopped on this node."""
        if self.leader not in self.etcd_members_up():
            self.leader = next(iter(self.etcd_members_up()), "")
        serving = {other.name for other in self.serving()}
        for other in {n.name: n for n in (*self.control_planes, node)}.values():
            # Since 1.33, a control plane's kubelet talks only to its own API server, unless kubelet.conf names the
            # endpoint. Without any API server, nobody notices a missing heartbeat.
            alone = other.control_plane and not other.kubelet.via_endpoint
            heard = not serving or other.name in serving or not alone
            if other.up and other.kubelet.active and heard:
                if not self.ready(other):
                    self.later(0, self.workloads.schedule_pending)
                other.heartbeat_lost = None
            elif other.heartbeat_lost is None:
                other.heartbeat_lost = self.now
        if node.name in self.nodes:
            self.store.touch(self.node_object(node))

    def node_object(self, node: Node) -> Json:
        obj = self.store.find(NODES, node.name)
        if obj is None:
            raise UnplannedError(f"{node.name} has no Node object")
        return obj

    # etcd and the API

    def etcd_members_up(self) -> list[str]:
        """The nodes whose member runs; none without quorum."""
        members = [node for node in self.control_planes if node.etcd_member]
        running = [node.name for node in members if node.up and node.running("etcd")]
        return running if len(running) > len(members) // 2 else []

    @property
    def etcd_services(self) -> list[Node]:
        """The nodes that run a member of the external etcd as a service."""
        return [node for node in self.nodes.values() if node.etcd_service]

    def serving(self) -> list[Node]:
        """Nodes whose API server is ready."""
        running = [node for node in self.control_planes if node.up and node.running("kube-apiserver")]
        if self.configuration.etcd == "external":
            services = self.etcd_services
            return running if not services or 2 * sum(node.up for node in services) > len(services) else []
        members = self.etcd_members_up()
        return [node for node in running if node.name in members]

    def api_server(self) -> Node | None:
        """The next ready API server, in turn, as a load balancer picks it; None when the API is down."""
        serving = self.serving()
        self._asked += 1
        return serving[self._asked % len(serving)] if serving else None

    def intercept(self, call: str, path: str) -> None:
        """Pass an API request to the interceptors."""
        for interceptor in self.interceptors:
            interceptor(call, path)

    def raft_index(self) -> int:
        """Etcd's raft index. It grows all the time, by leases, events and the API's clients."""
        return 100_000 + int(self.now * 12) + self.store.revision

    # static pods

    def show_static_pod(self, node: Node, component: str) -> None:
        """Replace the mirror pod in the API after its static pod changed."""
        obj = objects.mirror_pod(node, component)
        obj["metadata"]["creationTimestamp"] = self.timestamp(self.now)
        self.store.add(PODS, obj)
        self.settle(node)

    def manifest(self, node: Node, component: str, version: Version) -> tuple[str, str]:
        """Return the image and the hash of the manifest that this version of kubeadm writes."""
        image = self.configuration.component_image(component, version)
        emulated = self.configuration.emulated(component)
        parts = ["manifest", node.name, component, image, node.patches]
        if emulated:
            parts.append(emulated)
        return image, f"sha256:{identity.digest(*parts)}"

    # configuration

    def read_configuration(self) -> None:
        """Read kubeadm-config after a client changed it: kubeadm uses its etcd tag and its components' arguments."""
        there = self.store.find(CONFIG_MAPS, "kubeadm-config", objects.KUBE_SYSTEM)
        if there is not None:
            config = only_document(there["data"]["ClusterConfiguration"])
            self.configuration.etcd_tag = config["etcd"].get("local", {}).get("imageTag", "none")
            self.configuration.take_arguments(config)

    def publish_configuration(self, keep: Container[str] = ()) -> None:
        """Write the ConfigMaps kubeadm-config, kubelet-config and kube-proxy. Those in `keep` are only created."""
        for name, values in objects.config_maps(self.configuration).items():
            there = self.store.find(CONFIG_MAPS, name, objects.KUBE_SYSTEM)
            if there is None:
                self.store.add(CONFIG_MAPS, objects.config_map(name, values))
            elif there["data"] != values and name not in keep:
                there["data"] = dict(values)
                self.store.touch(there)
