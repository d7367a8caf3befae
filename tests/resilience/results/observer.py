"""Watches a simulated cluster from outside during one run. It reads neither the plan nor the journal."""

import asyncio
from collections import Counter, defaultdict

from kubectl_upgrade.model.names import RECORD_ANNOTATION, RUN_LABEL
from kubectl_upgrade.simulation.resources.api_paths import PODS
from tests.support.outages import is_serving

TICK = 0.25
# kubeadm's own rollouts replace their pods on nodes that are not drained
_ADD_ONS = {"kube-system/coredns", "kube-system/kube-proxy"}


def application_of(pod):
    """`namespace/name` by the pod's label, as a Service would select it. Empty for a static pod or a test pod."""
    label = pod["metadata"]["labels"].get("k8s-app", "").replace("kube-dns", "coredns")
    return label and f"{pod['metadata']['namespace']}/{label}"


def _restarts(pod):
    return sum(container.get("restartCount", 0) for container in pod["status"].get("containerStatuses", ()))


def _software(node):
    images = {name: static.image for name, static in node.static_pods.items()}
    return node.kubelet.version, images, node.updates, node.runtime, node.boots


class Observer:
    """Applications are named `namespace/name`, and times are the simulation's seconds."""

    def __init__(self, model):
        self.model = model
        self.pods_before, self.ready_before = self.count_pods()
        self.outages = defaultdict(list)
        """application → the start and the end of each period without a Ready pod. The end is None while it lasts"""
        self.cordoned = set()
        self.evicted = defaultdict(set)
        """application → the nodes whose drains have taken a running pod"""
        self.under_pods = set()
        """nodes that have got another kubelet while they were not cordoned"""
        self.changed_pods = {}
        """`namespace/name` of a pod that has restarted or vanished without a drain → its node, and which of the two"""
        self.changed_with_kubelet = set()
        """those of them that have changed under the new kubelet, while the node still had the run's label"""
        self.has_labelled = False
        self.api_outages = []
        self._software = {name: _software(node) for name, node in model.nodes.items()}
        self._kubelets = {name: node.kubelet.version for name, node in model.nodes.items()}
        self._backups = {name: set(node.saved_states) for name, node in model.nodes.items()}
        self._pods, self._served, self._has_recorded = {}, set(), False
        self._task = asyncio.ensure_future(self._watch())

    def stop(self):
        self._task.cancel()

    def count_pods(self):
        """How many pods each application has, and how many of them are Ready."""
        pods = [pod for pod in self.model.store.within(PODS) if application_of(pod)]
        live = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        return Counter(map(application_of, live)), Counter(map(application_of, filter(is_serving, live)))

    @property
    def down(self):
        """Application → since when it has had no Ready pod."""
        return {name: periods[-1][0] for name, periods in self.outages.items() if periods[-1][1] is None}

    def seconds_down(self, name):
        return sum((until or self.model.now) - since for since, until in self.outages.get(name, ()))

    @property
    def changed_nodes(self):
        return {name for name, node in self.model.nodes.items() if _software(node) != self._software[name]}

    @property
    def new_kubelets(self):
        return {name for name, node in self.model.nodes.items() if node.kubelet.version != self._software[name][0]}

    @property
    def has_begun(self):
        """Whether the run has done more than to prepare."""
        return bool(self.cordoned or self.changed_nodes or self._has_recorded)

    @property
    def new_backups(self):
        """A backup's name → the nodes that have it."""
        nodes = defaultdict(set)
        for name, node in self.model.nodes.items():
            for backup in node.saved_states.keys() - self._backups[name]:
                nodes[backup].add(name)
        return nodes

    async def _watch(self):
        while True:
            self.look()
            await asyncio.sleep(TICK)

    def look(self):
        model = self.model
        objects = {name: model.node_object(node) for name, node in model.nodes.items()}
        cordoned = {name for name, obj in objects.items() if obj["spec"].get("unschedulable")}
        self.cordoned |= cordoned
        self.has_labelled |= any(RUN_LABEL in obj["metadata"]["labels"] for obj in objects.values())
        self._has_recorded |= any(RECORD_ANNOTATION in obj["metadata"]["annotations"] for obj in objects.values())
        for name, node in model.nodes.items():
            if node.kubelet.version != self._kubelets[name] and name not in cordoned:
                self.under_pods.add(name)
            self._kubelets[name] = node.kubelet.version
        _note(self.api_outages, model.now, is_down=not model.serving())
        serving = set()
        for pod in model.store.within(PODS):
            if application := application_of(pod):
                self._follow(pod, application, cordoned)
                if is_serving(pod):
                    serving.add(application)
        self._served |= serving
        for application in (self._served - serving) | self.outages.keys():
            _note(self.outages[application], model.now, is_down=application not in serving)

    def _follow(self, pod, application, cordoned):
        metadata, node = pod["metadata"], pod["spec"].get("nodeName")
        state = "deletionTimestamp" in metadata, _restarts(pod)
        before, self._pods[metadata["uid"]] = self._pods.get(metadata["uid"], state), state
        if state[0] > before[0] and node in cordoned:
            if pod["status"]["phase"] == "Running":
                self.evicted[application].add(node)
        elif state != before and application not in _ADD_ONS:
            name = f"{metadata['namespace']}/{metadata['name']}"
            self.changed_pods[name] = node, "replaced" if state[0] else "restarted"
            if (
                node in self.under_pods
                and RUN_LABEL in self.model.node_object(self.model.nodes[node])["metadata"]["labels"]
            ):
                self.changed_with_kubelet.add(name)


def _note(periods, now, *, is_down):
    was_down = bool(periods) and periods[-1][1] is None
    if is_down and not was_down:
        periods.append((now, None))
    elif was_down and not is_down:
        periods[-1] = periods[-1][0], now
