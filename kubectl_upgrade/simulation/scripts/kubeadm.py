"""Models `kubeadm upgrade` phase by phase, with durations from the lab for v1.34 to v1.36.

`pins` are an action's optional arguments, such as `emulated=1.36` or `nudge-kubelet=yes`.
"""

import asyncio
from collections.abc import Mapping, Sequence

from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG, Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import replace_static_pod
from kubectl_upgrade.simulation.controllers.rollouts import roll_out_daemon_set, roll_out_deployment
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.releases import (
    CGROUP_V1_REFUSED_SINCE,
    COMPONENTS,
    NODE_LOCAL_SOCKET_SINCE,
    REMOVED_KUBELET_FLAGS,
    etcd_version,
    unknown_flags,
)
from kubectl_upgrade.simulation.resources.objects import CRI_SOCKET, DNS_RESOURCES, KUBE_SYSTEM, RUNTIME
from kubectl_upgrade.simulation.scripts.kept_settings import (
    drop_edits,
    give_dns_resources,
    kept_settings,
    without_dropped_gates,
)
from kubectl_upgrade.simulation.scripts.kubelet_config import write_config
from kubectl_upgrade.simulation.scripts.quorum import require_quorum
from kubectl_upgrade.simulation.scripts.running_action import Action, ActionFailedError, becomes
from kubectl_upgrade.world import Json

# kubeadm's exit codes (cmd/kubeadm/app/util/error.go)
FAILED = 1
PREFLIGHT = 2

# Seconds from a new manifest to the new pod, lowest and highest. The pod is down except for _UP_WHILE_SWAPPING.
_SWAPS = {
    "etcd": (70, 76),
    "kube-apiserver": (52, 108),
    "kube-controller-manager": (12, 14),
    "kube-scheduler": (12, 14),
}
# the same for a kubelet that talks to the endpoint, and so does not depend on the pod that is replaced
_SWAPS_VIA_ENDPOINT = _SWAPS | {"etcd": (12, 14), "kube-apiserver": (42, 46)}
_UP_WHILE_SWAPPING = 6
# seconds of it that the old API server's shutdown takes
_GRACE = 30
# seconds of it that a nudge saves, after which the kubelet looks for new manifests at once
_NUDGED = {"etcd": 4, "kube-apiserver": 8, "kube-controller-manager": 7, "kube-scheduler": 7}
# etcd is asked 10 times, 15 s apart, whether all members are healthy
_ETCD_GIVES_UP_AFTER = 150


async def apply(action: Action, version: str, patches: str, ignored: str, *pins: str) -> None:
    """`kubeadm upgrade apply VERSION`: the cluster's configuration, this node's static pods, the add-ons."""
    node, cluster, target = action.node, action.cluster, Version.parse(version)
    if node.packages["kubeadm"] != target:
        raise ActionFailedError(FAILED, f"kubeadm is {node.packages['kubeadm']}, not {target}")
    if "preflight=done" not in pins:
        await preflight(action, version, ignored)
    emulated_by(action, pins)
    await _static_pods(action, target, patches, _seconds_saved(pins))
    async with action.phase("upload-config"):
        await wait_for_api(action)
        cluster.configuration.version = target
        cluster.publish_configuration(keep=("kubelet-config",))  # kubeadm uploads the settings that it has read
    await _kubelet_config(action, target)
    if not emulated_by(action, pins):
        await _add_ons(action, target)
    _finish(action)
    action.log(f'[upgrade] SUCCESS! A control plane node of your cluster was upgraded to "{target}".')


async def preflight(action: Action, version: str, ignored: str) -> None:
    """`kubeadm upgrade apply phase preflight`."""
    async with action.phase("preflight"):
        await _preflight(action, Version.parse(version), ignored)
        _apply_preflight(action, Version.parse(version))
        if "CreateJob" not in ignored.split(","):
            _create_job(action)
        await action.takes(5)


async def node(action: Action, patches: str, ignored: str, *pins: str) -> None:
    """`kubeadm upgrade node`: upgrades this node to the version in the cluster's configuration."""
    target = action.cluster.configuration.version
    name_runtime(action, target)
    async with action.phase("preflight"):
        await _preflight(action, target, ignored)
        await action.takes(0.5)
    emulating = emulated_by(action, pins)
    if action.node.control_plane:
        await _static_pods(action, target, patches, _seconds_saved(pins))
    await _kubelet_config(action, target)
    if action.node.control_plane and not emulating:
        await _add_ons(action, target)
    _finish(action)
    action.log("[upgrade] The configuration for this node was successfully updated!")


async def prepare_kubelet(action: Action, version: str, patches: str, _family: str, ignored: str) -> None:
    """`kubeadm upgrade node` on a copy of a worker's files. replace-kubelet then switches to them."""
    node, target = action.node, Version.parse(version)
    name_runtime(action, target)
    async with action.phase("preflight"):
        await _preflight(action, target, ignored)
        _require_patches(node, patches)
        await action.takes(1)
    async with action.phase("flags"):
        refusal = unknown_flags(target, [*node.kubelet.extra_flags, *_cleaned_flags(node, target)])
        if refusal:
            raise ActionFailedError(FAILED, f"kubelet {target} would not start: unknown flag: {refusal[0]}")
        _move_runtime(action, target)
        await action.takes(2)
        action.log(f"kubelet {target} and its settings are staged")


async def rewrite_manifests(action: Action, version: str, patches: str, *pins: str) -> None:
    """Restart the components other than etcd with the arguments that are now in kubeadm-config."""
    node, target = action.node, Version.parse(version)
    _require_version(node, target)
    await wait_for_api(action)
    await _static_pods(action, target, patches, _seconds_saved(pins), COMPONENTS[1:])
    keep_manifests(node)
    if any(static.emulated for static in node.static_pods.values()):
        raise ActionFailedError(FAILED, "a manifest still has --emulated-version")
    action.log(f"this control plane no longer emulates an older version, and runs {target}")


async def upgrade_add_ons(action: Action, version: str, _patches: str) -> None:
    """`kubeadm upgrade node phase addon all`."""
    await _add_ons(action, Version.parse(version))


def _require_version(node: Node, target: Version) -> None:
    if node.packages["kubeadm"] != target:
        raise ActionFailedError(FAILED, f"kubeadm on this node is {node.packages['kubeadm']}, not {target}")
    for component in COMPONENTS[1:]:
        if not node.static_pods[component].manifest_image.endswith(f":{target}"):
            raise ActionFailedError(FAILED, f"the manifest of {component} is not at {target}")


def emulated_by(action: Action, pins: tuple[str, ...]) -> bool:
    """Whether the new control plane emulates an earlier minor. kubeadm-config must then say so, too."""
    line = next((f"v{pin.partition('=')[2]}" for pin in pins if pin.startswith("emulated=")), "")
    told = {action.cluster.configuration.emulated(component) for component in COMPONENTS[1:]}
    if line and told != {line}:
        raise ActionFailedError(FAILED, f"kubeadm-config does not tell all components to emulate {line} any more")
    return bool(line)


def _finish(action: Action) -> None:
    """Renew the certificates, and record the manifests as lib/kubeadm/kubeadm.sh does."""
    node = action.node
    node.certificates_made = action.cluster.now
    keep_manifests(node)


def keep_manifests(node: Node) -> None:
    """Record the manifests' hashes as lib/restart/manifest-hashes.sh does."""
    node.kept_manifests = {component: static.manifest_hash for component, static in node.static_pods.items()}


async def _preflight(action: Action, target: Version, ignored: str) -> None:
    node = action.node
    await wait_for_api(action)
    if node.packages["kubeadm"].line != target.line:
        raise ActionFailedError(FAILED, f"kubeadm {node.packages['kubeadm']} cannot upgrade a node to {target}")
    if target.minor < NODE_LOCAL_SOCKET_SINCE and not _names_runtime(action):
        raise ActionFailedError(FAILED, f"node {node.name} doesn't have {CRI_SOCKET} annotation")
    if (
        node.cgroup == "v1"
        and target.minor >= CGROUP_V1_REFUSED_SINCE
        and "SystemVerification" not in ignored.split(",")
    ):
        raise ActionFailedError(
            PREFLIGHT,
            "[ERROR SystemVerification]: kubelet version 1.35 or newer refuses cgroups v1 by default\n"
            "error: error execution phase preflight: [preflight] Some fatal errors occurred",
        )


def _names_runtime(action: Action) -> bool:
    """Whether the Node has kubeadm's CRI socket annotation."""
    return CRI_SOCKET in action.cluster.node_object(action.node)["metadata"]["annotations"]


def _apply_preflight(action: Action, target: Version) -> None:
    """Kubeadm's version policy (phases/upgrade/policy.go) and health checks (phases/upgrade/health.go)."""
    cluster = action.cluster
    if not action.node.admin_conf:
        raise ActionFailedError(FAILED, "/etc/kubernetes/admin.conf is not there")
    current = cluster.configuration.version
    if target.minors_above(current) > 1:
        raise ActionFailedError(
            FAILED,
            f'Specified version to upgrade to "{target}" is too high; kubeadm can upgrade only 1 minor at a time',
        )
    if target < current and target.line != current.line:
        raise ActionFailedError(FAILED, f'Specified version to downgrade to "{target}" is too low')
    too_old = {str(other.kubelet.version) for other in cluster.nodes.values() if _too_old(other, target)}
    if too_old:
        said = f"There are kubelets in this cluster that are too old that have these versions {sorted(too_old)}"
        raise ActionFailedError(FAILED, said)
    unready = [other.name for other in cluster.control_planes if not cluster.ready(other)]
    if unready:
        raise ActionFailedError(
            PREFLIGHT, f"[ERROR ControlPlaneNodesReady]: there are NotReady control-planes in the cluster: {unready}"
        )


def _too_old(other: Node, target: Version) -> bool:
    return target.minors_above(other.kubelet.version) > KUBELET_MAY_LAG


def _create_job(action: Action) -> None:
    """Kubeadm's health check: it creates a Job in kube-system, whose controller creates a pod."""
    for path in (f"/apis/batch/v1/namespaces/{KUBE_SYSTEM}/jobs", f"/api/v1/namespaces/{KUBE_SYSTEM}/pods"):
        try:
            action.cluster.intercept("create", path)
        except ApiError as error:
            raise ActionFailedError(
                PREFLIGHT,
                f"[ERROR CreateJob]: Job in the namespace {KUBE_SYSTEM} did not complete in 1m0s: {error.message}\n"
                "error: error execution phase preflight: [preflight] Some fatal errors occurred",
            ) from error


async def wait_for_api(action: Action) -> None:
    """Wait for the API as long as kubeadm does (kubernetesAPICall: 1 min)."""
    if not await becomes(lambda: action.cluster.api_server() is not None, 60):
        raise ActionFailedError(FAILED, "the API server is unreachable: context deadline exceeded")


def _seconds_saved(pins: tuple[str, ...]) -> Mapping[str, int]:
    """Seconds that these arguments save for each component."""
    given = dict(pin.split("=") for pin in pins)
    sooner = dict(_NUDGED) if "nudge-kubelet" in given else dict.fromkeys(_NUDGED, 0)
    sooner["kube-apiserver"] += _GRACE - int(given.get("apiserver-grace", _GRACE))
    return sooner


async def _static_pods(
    action: Action,
    target: Version,
    patches: str,
    sooner: Mapping[str, int],
    components: Sequence[str] = COMPONENTS,
) -> None:
    _require_patches(action.node, patches)
    for component in components:
        if component in action.node.static_pods:
            async with action.phase(component):
                await _replace(action, component, target, sooner[component])


def _require_patches(node: Node, patches: str) -> None:
    if patches == "standard" and node.patches != "standard":
        raise ActionFailedError(FAILED, "could not list patch files in /etc/kubernetes/patches: no such directory")


async def _replace(action: Action, component: str, target: Version, sooner: int) -> None:
    """Replace one static pod as kubeadm does, unless it is up to date. `sooner`: the seconds that options save."""
    node, cluster = action.node, action.cluster
    static = node.static_pods[component]
    image, manifest_hash = cluster.manifest(node, component, target)
    emulated = cluster.configuration.emulated(component)
    equal = (static.manifest_image, static.emulated) == (image, emulated)
    if equal or (component == "etcd" and etcd_version(image) <= etcd_version(static.manifest_image)):
        action.log(f'[upgrade/staticpods] Current and new manifests of "{component}" are equal, skipping upgrade')
        return
    if component == "etcd":
        await require_quorum(action, "run kubeadm, which restarts etcd")
        await _etcd_healthy(action)
    action.log(f'[upgrade/staticpods] Moving new manifest to "/etc/kubernetes/manifests/{component}.yaml"')
    static.manifest_image, static.manifest_hash, static.emulated = image, manifest_hash, emulated
    drop_edits(node, component)
    low, high = (_SWAPS_VIA_ENDPOINT if node.kubelet.via_endpoint else _SWAPS)[component]
    # the kubelet does this, so it continues when kubeadm is killed
    swap = cluster.spawn(
        replace_static_pod(cluster, node, component, down=action.between(low, high) - sooner - _UP_WHILE_SWAPPING)
    )
    node.work.append(swap)
    await asyncio.shield(swap)
    await action.takes(_UP_WHILE_SWAPPING - 1)
    action.log(f'[upgrade/staticpods] Component "{component}" upgraded successfully!')


async def _etcd_healthy(action: Action) -> None:
    cluster = action.cluster
    members = [other.name for other in cluster.control_planes if other.etcd_member]
    if set(cluster.etcd_members_up()) != set(members):
        await action.takes(_ETCD_GIVES_UP_AFTER)
        raise ActionFailedError(FAILED, "[upgrade/etcd] etcd cluster is not healthy: failed to dial endpoint")


async def _kubelet_config(action: Action, target: Version) -> None:
    async with action.phase("kubelet-config"):
        await wait_for_api(action)
        await action.takes(0.5)
        renew_kubelet_settings(action, target)


def renew_kubelet_settings(action: Action, target: Version) -> None:
    """Write the kubelet's files as the kubeadm of this version does."""
    kubelet = action.node.kubelet
    if action.node.control_plane:  # ControlPlaneKubeletLocalMode
        kubelet.conf_via_endpoint = False
    write_config(action.cluster, action.node)
    kubelet.fail_cgroup_v1 = action.cluster.configuration.fail_cgroup_v1
    kubelet.gates = list(action.cluster.configuration.kubelet_gates)
    kubelet.kubeadm_flags = without_dropped_gates(action.node, _cleaned_flags(action.node, target))
    _move_runtime(action, target)


def _move_runtime(action: Action, target: Version) -> None:
    """Remove the CRI socket annotation from the Node, as kubeadm does even on a copy of its files."""
    if target.minor >= NODE_LOCAL_SOCKET_SINCE:
        action.node.kubelet.instance_config = True
        _annotate(action, {})


def name_runtime(action: Action, version: Version) -> None:
    """Restore the Node's CRI socket annotation, if this version of kubeadm reads it."""
    if version.minor < NODE_LOCAL_SOCKET_SINCE and action.node.kubelet.instance_config:
        _annotate(action, {CRI_SOCKET: RUNTIME})


def _annotate(action: Action, named: Mapping[str, str]) -> None:
    """Replace the Node's CRI socket annotation."""
    node_object = action.cluster.node_object(action.node)
    others = {name: value for name, value in node_object["metadata"]["annotations"].items() if name != CRI_SOCKET}
    if node_object["metadata"]["annotations"] != {**others, **named}:
        node_object["metadata"]["annotations"] = {**others, **named}
        action.cluster.store.touch(node_object)


def _cleaned_flags(node: Node, target: Version) -> list[str]:
    """What this kubeadm leaves of the flags in its own file. Only 1.35 removes any (kubernetes/kubernetes#133779)."""
    flags = node.kubelet.kubeadm_flags
    return [flag for flag in flags if REMOVED_KUBELET_FLAGS.get(flag.partition("=")[0]) != target.minor]


async def _add_ons(action: Action, target: Version) -> None:
    """Upgrade the add-ons, but only when every API server is new (kubeadm 1.28 and later)."""
    async with action.phase("addon"):
        await wait_for_api(action)
        await action.takes(1)
        behind = [other.name for other in action.cluster.control_planes if not _is_at(other, target)]
        if behind:
            action.log(f"[upgrade/addons] skip upgrade addons because control plane instances {behind} are old")
            return
        keeps_resources = any(name.startswith("deployments/coredns/") for name in kept_settings(action.node))
        roll_out_add_ons(action.cluster, target, None if keeps_resources else DNS_RESOURCES)


def roll_out_add_ons(cluster: ModelCluster, version: Version, dns_resources: Json | None) -> None:
    """Give CoreDNS and kube-proxy the images of this version. Without `dns_resources`, CoreDNS keeps its own."""
    configuration = cluster.configuration
    if not configuration.dns_disabled:
        roll_out_deployment(cluster, "coredns", configuration.coredns_image(version))
        if dns_resources is not None:
            give_dns_resources(cluster, dns_resources)
    if not configuration.proxy_disabled:
        roll_out_daemon_set(cluster, "kube-proxy", configuration.component_image("kube-proxy", version))


def _is_at(other: Node, target: Version) -> bool:
    return other.static_pods["kube-apiserver"].image.endswith(f":{target}")
