"""Reads the pods of nodes whose kubelets are upgraded without a drain."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.placement import claims_of, placement_of
from kubectl_upgrade.facts.pods import MIRROR, UNFINISHED, moving_pod, must_move, pod_name
from kubectl_upgrade.facts.shapes import KeptPodShape
from kubectl_upgrade.model.kept_pods import KeptPod, PodTrait
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

# the volume plugins that can mount with an SELinux context
_SELINUX_PLUGINS = ("csi", "iscsi", "fc")


async def read_kept_pods(
    cluster: Cluster, nodes: Sequence[NodeObject], undrained: Collection[str]
) -> Maybe[tuple[KeptPod, ...]]:
    """Probes and volumes are noted only on `undrained` nodes, so that a patch upgrade keeps few pods in memory."""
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
        has_local_state = must_move(pod) and any(volume.holds_state for volume in moving.local_volumes)
        return KeptPod(str(moving), node.name, traits, moving.workload_name, has_local_state)

    pods = cluster.list_mapped("/api/v1/pods", keep, shape=KeptPodShape, fields=UNFINISHED)
    return await unless_forbidden(pods, "list pods in all namespaces")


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
    if any("startupProbe" in sidecar for sidecar in sidecars):
        yield "sidecar-with-startup-probe"
    if status.get("phase") == "Pending":
        conditions = ((condition["type"], condition["status"]) for condition in status.get("conditions") or ())
        if spec.get("hostUsers") is False and ("PodReadyToStartContainers", "True") not in conditions:
            yield "awaiting-user-namespace"
        return
    statuses = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    stopped = {container.get("name") for container in statuses if "running" not in container.get("state", {})}
    if any(container["name"] in stopped and _has_devices(container) for container in _containers(pod)):
        yield "stopped-container-with-devices"


def _containers(pod: Json) -> tuple[Json, ...]:
    return (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])


def _has_devices(container: Json) -> bool:
    """Whether it has an extended resource, which device plugins provide."""
    limits = (container.get("resources") or {}).get("limits") or {}
    return any("/" in name and "kubernetes.io/" not in name and amount != "0" for name, amount in limits.items())


def _probes_and_volumes(pod: Json, plugins: Mapping[str, str]) -> Iterator[PodTrait]:
    """A claim whose volume could not be read counts as a CSI volume."""
    spec, containers = pod["spec"], _containers(pod)
    if any("readinessProbe" in container or "startupProbe" in container for container in containers):
        yield "probes"
    ephemeral = (f"{pod_name(pod)}-{volume['name']}" for volume in spec.get("volumes") or () if volume.get("ephemeral"))
    used = {plugins.get(claim, "csi") for claim in (*claims_of(pod), *ephemeral)}
    if "csi" in used:
        yield "csi-volume"
    contexts = [part.get("securityContext") or {} for part in (spec, *containers)]
    has_label = any(context.get("seLinuxOptions") for context in contexts)
    if any(used) and has_label and contexts[0].get("seLinuxChangePolicy") != "Recursive":
        yield "selinux-volume"
