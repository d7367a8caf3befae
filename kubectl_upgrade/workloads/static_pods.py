"""Judges a static pod by its kubelet where its mirror pod is missing, or has never received a status.

Admission applies to mirror pods, but does not keep a static pod from running. Pod Security can refuse one, and a
LimitRange can change its QoS class, after which the API server rejects every update of its status.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import batched
from math import inf

from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.health import NODE, STATIC_POD, Replica, Workload
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.world import Machine, World

# the output of a fact is limited
_NODES_PER_REQUEST = 10
# between two searches for the refusal in a kubelet's log
_SEARCH_AGAIN_SECONDS = 30


@dataclass(slots=True)
class StaticPodJudge:
    """Remembers which static pods each node should have."""

    world: World
    control_planes: Sequence[Machine]
    machines: Mapping[str, Machine]
    notify: Callable[[str], None]
    _expected: defaultdict[str, set[Workload]] = field(default_factory=lambda: defaultdict(set))
    _search_at: dict[Workload, float] = field(default_factory=dict)

    def expect(self, workload: Workload, nodes: Iterable[str]) -> None:
        """Note that the workload has run on these nodes. Other kinds than static pods are ignored."""
        if workload.kind == STATIC_POD:
            for node in nodes:
                self._expected[node].add(workload)

    async def corrected(self, instances: Iterable[Replica]) -> list[Replica]:
        """Return the instances, with each missing or stale mirror pod replaced by its kubelet's report, if that is
        Ready.

        `instances` must include the Nodes themselves, because only the kubelets of Ready Nodes are asked.
        """
        instances = list(instances)
        mirrors = [instance for instance in instances if instance.workload.kind == STATIC_POD]
        for mirror in mirrors:
            self.expect(mirror.workload, [mirror.node])
        reliable = {(pod.workload, pod.node) for pod in mirrors if pod.reason != "Pending" and not pod.terminating}
        ready_nodes = [instance.node for instance in instances if instance.workload.kind == NODE and instance.ready]
        doubted = {(workload, node) for node in ready_nodes for workload in self._expected.get(node, ())} - reliable
        if not doubted or not self.control_planes:
            return instances

        reported = await self._ask_kubelets({node for _, node in doubted})
        ready = {(pod.workload, pod.node): pod for pod in reported if pod.ready and (pod.workload, pod.node) in doubted}
        for workload, node in ready:
            await self._name_refusal(workload, node)
        kept = [instance for instance in instances if (instance.workload, instance.node) not in ready]
        return [*kept, *ready.values()]

    async def _ask_kubelets(self, nodes: Collection[str]) -> list[Replica]:
        """Ask the kubelets of these nodes for their static pods, through one control plane."""
        asked = next((machine for machine in self.control_planes if machine.name in nodes), self.control_planes[0])
        names, now, pods = sorted(nodes), self.world.clock.now().timestamp(), []
        for some in batched(names, _NODES_PER_REQUEST, strict=False):
            fact = " ".join(("static-pods", *some))
            host = await probe_host(self.world.nodes, asked, fact)
            if not isinstance(host.static_pods, Unknown):
                pods += [replica(pod, now) for pod in host.static_pods]
        return [pod for pod in pods if pod is not None]

    async def _name_refusal(self, workload: Workload, node: str) -> None:
        """Say why the API server does not show the pod, once for all nodes. A mirror pod may also just be late."""
        now = self.world.clock.monotonic()
        if node not in self.machines or now < self._search_at.get(workload, -inf):
            return
        self._search_at[workload] = now + _SEARCH_AGAIN_SECONDS
        host = await probe_host(self.world.nodes, self.machines[node], "health")
        if isinstance(host.health, Unknown) or host.health.rejection is None:
            return
        refusal = visible(host.health.rejection.text.replace('\\"', '"'))
        if f'-{node}"' in refusal:  # the name of a mirror pod
            self._search_at[workload] = inf
            self.notify(f"{workload} is Ready on {node}, although the API server refuses its mirror pod: {refusal}")
