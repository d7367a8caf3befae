"""Steps that wait until control planes, etcd, add-ons or a node are ready."""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated

from kubectl_upgrade.decisions.quorum import apiserver_problem, etcd_problem
from kubectl_upgrade.facts.forbidden import unless_missing
from kubectl_upgrade.facts.nodes import node_object, read_nodes_apart
from kubectl_upgrade.facts.pods.read import read_static_pods
from kubectl_upgrade.facts.probe_hosts import probe_host, probe_hosts
from kubectl_upgrade.facts.raw_objects import condition_of
from kubectl_upgrade.model.awaited import Awaited, PodSelector
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.errors import awaiting
from kubectl_upgrade.model.facts import HostFacts, StaticPod
from kubectl_upgrade.model.host.system import System
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.plan.types import Range, Seconds
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.steps.api_objects import read_node
from kubectl_upgrade.steps.base import Condition, Permission, Step, StepContext, step
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.world import Clock, Json

# The wait ends once kube-proxy is updated on this many nodes. A larger rollout continues during the next steps.
KUBE_PROXY_NODES_AWAITED = 100
# seconds without progress before all Nodes are read, to see whether one of them holds up the rollout
_STILL_SECONDS = 15
_APPS = "/apis/apps/v1/namespaces/kube-system"
_ADD_ON_PODS = (PodSelector("kube-system", "k8s-app=kube-dns"), PodSelector("kube-system", "k8s-app=kube-proxy"))
# After its start, the kubelet may refuse requests for 30 s, until it asks the API server again.
_SILENCE_SECONDS = 60
# the age of a kubelet and the time of its heartbeat are both rounded down to seconds
_ROUNDING_SECONDS = 2


@step(
    "wait for this node's control plane",
    work="waits",
    seconds=4,
    requires=None,
    reads=("apiserver", "components"),
)
class WaitControlPlane(Step):
    """Wait until this node's API server is ready at the given version, its controller manager and scheduler are
    healthy, and all static pods run that version's images. The kubelet is asked for the images, because the mirror pods
    may be out of date. If it does not respond for a minute, it is enough that all mirror pods are Ready.
    """

    version: Version
    timeout_seconds: Seconds = 600

    async def run(self, context: StepContext) -> None:
        await self.wait(context, self.condition(context))

    async def wait(self, context: StepContext, condition: Condition) -> None:
        """Poll the condition, with this step's timeout."""
        await context.until(f"control plane of {context.node.name} at {self.version}", self.timeout_seconds, condition)

    def condition(self, context: StepContext) -> Condition:
        """The check for a wait that starts now."""
        name = context.node.name
        patient_until = context.clock.monotonic() + _SILENCE_SECONDS
        told: set[str] = set()

        async def missing() -> str | None:
            host = await probe_host(context.nodes, machine(context.node), *self.READS)
            patient = context.clock.monotonic() < patient_until
            pods = _kubelets_pods(host)
            if isinstance(pods, Unknown) and not patient and not told:
                told.add(pods.reason)
                context.progress(
                    f"waiting until the API shows the static pods of {name} as Ready instead: {pods.reason}"
                )
            return self.missing(host, await read_static_pods(context.cluster, name), patient=patient)

        return missing

    def missing(self, host: HostFacts, mirrors: tuple[StaticPod, ...], *, patient: bool = True) -> str | None:
        """Say what is missing, the API server first. `mirrors` are this node's static pods as the API shows them.

        `patient`: wait for a kubelet that does not say which pods it runs; otherwise judge by `mirrors`.
        """
        apiserver = host.apiserver
        if not isinstance(apiserver, Apiserver):
            return f"the API server on the node does not answer: {apiserver.reason}"
        if not apiserver.ready or apiserver.version != self.version:
            said = f": {apiserver.said}" if apiserver.said and not apiserver.ready else ""
            return f"the API server is {'' if apiserver.ready else 'not '}ready at {apiserver.version}{said}"
        pods = _kubelets_pods(host)
        if not isinstance(pods, Unknown):
            unhealthy = _first(_unhealthy(pod, _health(host)) for pod in pods)
            return self._other_version("the kubelet", pods) or unhealthy or self._other_version("the API", mirrors)
        if patient:
            return pods.reason
        return self._other_version("the API", mirrors) or _first(_not_ready(pod) for pod in mirrors)

    def _other_version(self, who: str, pods: tuple[StaticPod, ...]) -> str | None:
        by_component = {pod.component: pod for pod in pods}
        for component in CONTROL_PLANE_COMPONENTS:
            if component not in by_component:
                return f"{who} shows no pod of {component}"
            image = by_component[component].image
            if image_version(image) != self.version:
                return f"{who} reports that {component} runs {image}"
        return None


def _kubelets_pods(host: HostFacts) -> Maybe[tuple[StaticPod, ...]]:
    return host.components if isinstance(host.components, Unknown) else host.components.pods


def _health(host: HostFacts) -> Mapping[str, str]:
    return {} if isinstance(host.components, Unknown) else host.components.health


def _first(problems: Iterable[str | None]) -> str | None:
    return next(filter(None, problems), None)


def _not_ready(pod: StaticPod) -> str | None:
    return None if pod.ready else f"{pod.component} is not Ready"


def _unhealthy(pod: StaticPod, health: Mapping[str, str]) -> str | None:
    """Say what is wrong with a static pod. API server and etcd are not in `health`: they are asked elsewhere."""
    if not pod.running:
        return f"{pod.component} is not running yet"
    said = health.get(pod.component, "ok")
    return None if pod.ready or said == "ok" else f"{pod.component} is not Ready; its health check returns: {said}"


@step(
    "wait until etcd has settled",
    work="waits",
    seconds=1,
    requires=None,
    reads=("etcd", "apiserver"),
)
class WaitEtcd(Step):
    """Wait until every etcd member is healthy and every API server is ready. Each member is checked on its own node
    with its own etcdctl. A member that does not respond counts as unhealthy.
    """

    members: Annotated[int, Range(1, 99)]
    timeout_seconds: Seconds = 300

    async def run(self, context: StepContext) -> None:
        what = f"{self.members} healthy etcd members"
        with awaiting(lambda: Awaited(nodes=[node.name for node in context.control_planes])):
            await context.until(what, self.timeout_seconds, lambda: self.missing(context))

    async def missing(self, context: StepContext, apiserver_ready_on: str = "") -> str | None:
        """Check every control plane once, and say what is wrong.

        `apiserver_ready_on`: a node whose API server the caller has just found ready.
        """
        machines = [machine(node) for node in context.control_planes]
        own, others = await asyncio.gather(
            probe_hosts(context.nodes, [host for host in machines if host.name == apiserver_ready_on], ("etcd",)),
            probe_hosts(context.nodes, [host for host in machines if host.name != apiserver_ready_on], self.READS),
        )
        return etcd_problem(own | others, self.members) or apiserver_problem(others)


@step(
    "wait for CoreDNS and kube-proxy",
    work="waits",
    seconds=10,
    requires=None,
    on="cluster",
    permissions=(
        Permission(verb="get", resource="daemonsets", group="apps", namespace="kube-system", name="kube-proxy"),
        Permission(verb="get", resource="deployments", group="apps", namespace="kube-system", name="coredns"),
    ),
)
class WaitAddOns(Step):
    """Wait until CoreDNS and kube-proxy have rolled out. kubeadm upgrades them on the last control plane. An add-on
    that the cluster does not have is skipped.
    """

    version: Version
    timeout_seconds: Seconds = 600

    async def run(self, context: StepContext) -> None:
        unchanged = _Unchanged(context.clock)

        # kubeadm does not upgrade a kube-proxy that its configuration disables
        disabled = context.configuration.proxy_disabled

        async def proxy_missing() -> str | None:
            proxy = None if disabled else await unless_missing(context.cluster.get(f"{_APPS}/daemonsets/kube-proxy"))
            lacking = self.proxy_missing(proxy, stuck=False) if proxy else None
            if proxy is None or lacking is None or unchanged.seconds(lacking) < _STILL_SECONDS:
                return lacking
            nodes, virtual = await read_nodes_apart(context.cluster)
            stuck = bool(virtual) or not all(node.ready for node in nodes)
            return self.proxy_missing(proxy, stuck=stuck)

        async def missing() -> str | None:
            dns = await unless_missing(context.cluster.get(f"{_APPS}/deployments/coredns"))
            return await proxy_missing() or (dns and dns_missing(dns)) or None

        with awaiting(lambda: Awaited(selectors=_ADD_ON_PODS)):
            await context.until("add-ons rolled out", self.timeout_seconds, missing)

    def proxy_missing(self, daemon_set: Json, *, stuck: bool) -> str | None:
        """Say what is missing at the right version, as `kubectl rollout status` does, for a limited number of nodes.

        `stuck`: a node that is not Ready, or a virtual one, holds up the rollout. The version and the controller's
        notice of it are then enough, as the rollout continues by itself when the node is back.
        """
        containers = daemon_set["spec"]["template"]["spec"]["containers"]
        image = next((c["image"] for c in containers if c["name"] == "kube-proxy"), "")
        if image_version(image) != self.version:
            return f"kube-proxy is still {image or 'not there'}"
        status = daemon_set["status"]
        if status.get("observedGeneration", 0) < daemon_set["metadata"]["generation"]:
            return "kube-proxy: the controller has not observed the new spec yet"
        wanted = 0 if stuck else min(status.get("desiredNumberScheduled", 0), KUBE_PROXY_NODES_AWAITED)
        updated, available = status.get("updatedNumberScheduled", 0), status.get("numberAvailable", 0)
        if updated < wanted or available < wanted:
            return f"kube-proxy: {updated} updated, {available} available of {wanted}"
        return None


@dataclass(slots=True)
class _Unchanged:
    """Measures for how long a message has been the same."""

    clock: Clock
    message: str = ""
    since: float = 0

    def seconds(self, message: str) -> float:
        now = self.clock.monotonic()
        if message != self.message:
            self.message, self.since = message, now
        return now - self.since


def dns_missing(deployment: Json) -> str | None:
    """Say what is missing, as `kubectl rollout status` does."""
    status = deployment["status"]
    wanted = deployment["spec"].get("replicas", 1)
    if status.get("observedGeneration", 0) < deployment["metadata"]["generation"]:
        return "coredns: the controller has not observed the new spec yet"
    counts = [status.get(key, 0) for key in ("updatedReplicas", "availableReplicas")]
    if min(counts) < wanted or status.get("replicas", 0) > wanted:
        return f"coredns: {counts[0]} updated, {counts[1]} available of {wanted}, {status.get('replicas', 0)} in all"
    return None


@step(
    "wait for RBAC access to kubelet-config",
    work="waits",
    seconds=1,
    requires=None,
    on="cluster",
    reads=("kubelet-config-access",),
)
class WaitKubeletConfigAccess(Step):
    """Wait until nodes may read the ConfigMap kubelet-config, which `kubeadm upgrade node` needs on workers. That
    permission takes effect shortly after the control plane is upgraded. It belongs to the group system:nodes, so
    checking it on one control plane node is enough.
    """

    timeout_seconds: Seconds = 120

    async def run(self, context: StepContext) -> None:
        asked = machine(context.control_planes[0])

        async def missing() -> str | None:
            answer = (await probe_host(context.nodes, asked, *self.READS)).kubelet_config_access
            if isinstance(answer, Unknown):
                return f"{asked.name} could not ask: {answer.reason}"
            return None if answer else f"{asked.name} may not read it"

        with awaiting(lambda: Awaited(nodes=(asked.name,))):
            await context.until("kubelet-config readable for nodes", self.timeout_seconds, missing)


@step(
    "wait for the new kubelet to report Ready",
    work="waits",
    seconds=1,
    requires=None,
    reads=("system",),
)
class WaitNode(Step):
    """Wait until the Node reports the new kubelet version and is Ready. A Node stays Ready for about 40 s after its
    kubelet has exited. If no version is given, the step therefore also requires that the kubelet is running, and that
    it has updated the Ready condition since it started.
    """

    version: Version | None = None
    """omitted if the kubelet's version does not change"""
    timeout_seconds: Seconds = 300

    async def run(self, context: StepContext) -> None:
        async def missing() -> str | None:
            raw = await read_node(context)
            node = node_object(raw)
            if self.version is not None and node.kubelet != self.version:
                return f"the Node reports kubelet {node.kubelet}"
            if not node.ready:
                return "the Node is not Ready"
            if self.version is not None:
                return None
            host = await probe_host(context.nodes, machine(context.node), *self.READS)
            return why_ready_is_stale(raw, host.system)

        if self.version is None:
            await context.until(f"{context.node.name} Ready", self.timeout_seconds, missing)
        else:
            # Only the new kubelet writes its version, so no stale answer can look like this one. Asking again would add
            # nothing: a Node stays Ready for about 40 s after its kubelet has exited.
            what = f"{context.node.name} Ready at kubelet {self.version}"
            await context.until(what, self.timeout_seconds, missing, every_seconds=0.5, conclusive=True)


def why_ready_is_stale(node: Json, system: Maybe[System]) -> str | None:
    """Say why the Node's Ready condition may be left from an earlier kubelet. A kubelet posts its status when it
    starts, and Ready only once its container manager runs. Both times are by the node's clock.
    """
    if isinstance(system, Unknown):
        return f"it is unknown whether the kubelet runs: {system.reason}"
    if system.kubelet_seconds is None:
        return "the Node is still Ready, but its kubelet is not running: see `journalctl -u kubelet` there"
    started = system.clock - system.kubelet_seconds - _ROUNDING_SECONDS
    posted = condition_of(node, "Ready").get("lastHeartbeatTime")
    if posted and datetime.fromisoformat(posted).timestamp() < started:
        return f"the kubelet has not posted the Node's status since it started {system.kubelet_seconds} s ago"
    return None
