"""Reads the pods that keep running while the kubelets of their nodes restart.

A *trait* is a property for which such a restart may harm a pod, such as a taint that it does not tolerate.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.placement import claims_of, placement_of
from kubectl_upgrade.facts.pods.read import MIRROR, UNFINISHED, moving_pod, must_move
from kubectl_upgrade.facts.probe_hosts import probe_nodes
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.facts.shapes import KeptPodShape
from kubectl_upgrade.model.cluster.kept_pods import KeptPod, PodTrait
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.cluster.placement import CORDON_TAINT, Placement, Taint
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json, World

# the volume plugins that can mount with an SELinux context
_SELINUX_PLUGINS = ("csi", "iscsi", "fc")
# no other PriorityClass can have the priority that makes a pod critical
_CRITICAL = frozenset({"system-cluster-critical", "system-node-critical"})
_MEMORY_PRESSURE = Taint("node.kubernetes.io/memory-pressure", "NoSchedule")


async def ask_for_kept_pods(world: World, facts: Facts, names: Collection[str], undrained: Collection[str]) -> Facts:
    """Add the pods of these nodes to the facts."""
    nodes = [node for node in facts.nodes if node.name in names]
    pods = await read_kept_pods(world.cluster, nodes, undrained)
    if isinstance(pods, Unknown):
        return replace(facts, kept_pods=pods)
    probes_workers = any(node.name in facts.hosts for node in facts.workers)
    askable = [node for node in nodes if node.control_plane or probes_workers]
    return replace(facts, kept_pods=await with_gpu_access(world, pods, askable))


async def with_gpu_access(world: World, pods: Sequence[KeptPod], nodes: Sequence[NodeObject]) -> tuple[KeptPod, ...]:
    """Ask those of these nodes whose pods use NVIDIA's GPUs how the pods got them."""
    with_gpus = {pod.node for pod in pods if "nvidia-gpu" in pod.traits}
    hosts = await probe_nodes(world, [node for node in nodes if node.name in with_gpus], ("gpu-access",))
    return tuple(_with_answer(pod, hosts.get(pod.node)) for pod in pods)


def _with_answer(pod: KeptPod, host: Maybe[HostFacts] | None) -> KeptPod:
    """Replace the trait `nvidia-gpu` by `revocable-gpu`, or drop it. It stays if the node has not answered."""
    if not isinstance(host, HostFacts) or isinstance(host.gpu_access, Unknown):
        return pod
    traits = tuple(trait for trait in pod.traits if trait != "nvidia-gpu")
    return pod._replace(traits=(*traits, "revocable-gpu") if pod.uid in host.gpu_access else traits)


async def ask_for_applications(cluster: Cluster, facts: Facts) -> Facts:
    """Add whether a control plane node accepts ordinary pods, or runs an application despite its taints."""
    if any(set(node.taints) <= {CORDON_TAINT} for node in facts.control_planes):
        return replace(facts, applications_on_control_planes=True)

    def application(pod: Json) -> str | None:
        return namespaced_name(pod) if must_move(pod) and pod["metadata"]["namespace"] != "kube-system" else None

    pods = await _list_pods(cluster, facts.control_planes, application)
    return replace(facts, applications_on_control_planes=not isinstance(pods, Unknown) and bool(pods))


async def read_kept_pods(
    cluster: Cluster, nodes: Sequence[NodeObject], undrained: Collection[str] = ()
) -> Maybe[tuple[KeptPod, ...]]:
    """Read the pods of these nodes that have any trait.

    Probes and volumes are noted only on `undrained` nodes, so that a patch upgrade keeps few pods in memory.
    """
    if not nodes:
        return ()
    by_name = {node.name: node for node in nodes}
    plugins = await _read_volume_plugins(cluster) if undrained else {}

    def keep(pod: Json) -> KeptPod | None:
        metadata, node = pod["metadata"], by_name.get(pod["spec"].get("nodeName", ""))
        if node is None or metadata.get("deletionTimestamp") or MIRROR in (metadata.get("annotations") or {}):
            return None
        traits = tuple(_traits(pod, node))
        if node.name in undrained:
            traits += tuple(_probes_and_volumes(pod, plugins))
        if not traits:
            return None
        moving = moving_pod(pod, ())
        return KeptPod(str(moving), node.name, traits, moving.workload_name, metadata["uid"], must_move(pod))

    return await _list_pods(cluster, nodes, keep)


async def _list_pods[T](
    cluster: Cluster, nodes: Sequence[NodeObject], keep: Callable[[Json], T | None]
) -> Maybe[tuple[T, ...]]:
    """List the pods of these nodes. For several workers, one list of all pods replaces a request for each."""
    selectors = [f"spec.nodeName={node.name},{UNFINISHED}" for node in nodes]
    if sum(not node.control_plane for node in nodes) > 1:
        selectors = [UNFINISHED]
    kept: list[T] = []
    for fields in selectors:
        listing = cluster.list_mapped("/api/v1/pods", keep, shape=KeptPodShape, fields=fields)
        pods = await unless_forbidden(listing, "list pods in all namespaces")
        if isinstance(pods, Unknown):
            return pods
        kept += pods
    return tuple(kept)


async def _read_volume_plugins(cluster: Cluster) -> Mapping[str, str]:
    """`namespace/name` of each bound claim → its plugin in _SELINUX_PLUGINS, or empty. The permission is optional."""

    def plugin_of(volume: Json) -> tuple[str, str] | None:
        if volume.get("status", {}).get("phase") != "Bound":
            return None
        spec, claim = volume["spec"], volume["spec"]["claimRef"]
        return f"{claim['namespace']}/{claim['name']}", next((name for name in _SELINUX_PLUGINS if name in spec), "")

    volumes = cluster.list_mapped("/api/v1/persistentvolumes", plugin_of)
    plugins = await unless_forbidden(volumes, "list persistentvolumes")
    return {} if isinstance(plugins, Unknown) else dict(plugins)


def _traits(pod: Json, node: NodeObject) -> Iterator[PodTrait]:
    spec, status, placement = pod["spec"], pod.get("status", {}), placement_of(pod)
    sidecars = (
        container for container in spec.get("initContainers") or () if container.get("restartPolicy") == "Always"
    )
    if not placement.selects(node.name, node.labels):
        yield "unmatched-node"
    if any(taint.effect == "NoExecute" and not placement.tolerates(taint) for taint in node.taints):
        yield "untolerated-taint"
    if _is_refused_under(node.pressures, pod, placement):
        yield "under-pressure"
    if any("startupProbe" in sidecar for sidecar in sidecars):
        yield "sidecar-with-startup-probe"
    if status.get("phase") == "Pending":
        conditions = ((condition["type"], condition["status"]) for condition in status.get("conditions") or ())
        if spec.get("hostUsers") is False and ("PodReadyToStartContainers", "True") not in conditions:
            yield "awaiting-user-namespace"
        return
    yield from _device_traits(pod)


def _is_refused_under(pressures: tuple[str, ...], pod: Json, placement: Placement) -> bool:
    """Whether a kubelet with these pressure conditions would reject the pod.

    Follows `Admit` in Kubernetes' pkg/kubelet/eviction/eviction_manager.go.
    """
    if not pressures or pod["spec"].get("priorityClassName") in _CRITICAL:
        return False
    if pressures != ("MemoryPressure",):
        return True
    is_best_effort = pod.get("status", {}).get("qosClass", "BestEffort") == "BestEffort"
    return is_best_effort and not placement.tolerates(_MEMORY_PRESSURE)


def _device_traits(pod: Json) -> Iterator[PodTrait]:
    status = pod.get("status", {})
    devices = {container["name"]: _devices(container) for container in _containers(pod)}
    statuses = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    with_devices = [container for container in statuses if devices.get(container.get("name"))]
    if any("running" not in container.get("state", {}) for container in with_devices):
        yield "stopped-container-with-devices"
    elif any(container.get("restartCount") for container in with_devices):
        yield "restarted-container-with-devices"
    names = (pod["spec"].get("runtimeClassName") or "", *(name for names in devices.values() for name in names))
    if any(name.startswith("nvidia") for name in names):
        yield "nvidia-gpu"


def _containers(pod: Json) -> tuple[Json, ...]:
    return (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])


def _devices(container: Json) -> list[str]:
    """Its extended resources, which device plugins provide."""
    limits = (container.get("resources") or {}).get("limits") or {}
    return [name for name, amount in limits.items() if "/" in name and "kubernetes.io/" not in name and amount != "0"]


def _probes_and_volumes(pod: Json, plugins: Mapping[str, str]) -> Iterator[PodTrait]:
    """Yield the traits of the pod's probes and volumes.

    A claim whose volume could not be read counts as a CSI volume.
    """
    spec, containers = pod["spec"], _containers(pod)
    if any("readinessProbe" in container or "startupProbe" in container for container in containers):
        yield "probes"
    ephemeral = (
        f"{namespaced_name(pod)}-{volume['name']}" for volume in spec.get("volumes") or () if volume.get("ephemeral")
    )
    used = {plugins.get(claim, "csi") for claim in (*claims_of(pod), *ephemeral)}
    if "csi" in used:
        yield "csi-volume"
    contexts = [part.get("securityContext") or {} for part in (spec, *containers)]
    has_label = any(context.get("seLinuxOptions") for context in contexts)
    if any(used) and has_label and contexts[0].get("seLinuxChangePolicy") != "Recursive":
        yield "selinux-volume"
