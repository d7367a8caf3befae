"""Replaces a control plane or a worker's kubelet in one restart. If a component fails, the node is reverted.

An *exchange* replaces the files and restarts what uses them. Until it is closed, `Node.unfinished` has the old files,
so that an interrupted attempt can be reverted.
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from hashlib import sha256

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.controllers.restarts import replace_static_pod, start_kubelet
from kubectl_upgrade.simulation.node import Manifest, Node, Unfinished
from kubectl_upgrade.simulation.releases import etcd_version, kubeadm_flags
from kubectl_upgrade.simulation.scripts.kept_settings import drop_edits
from kubectl_upgrade.simulation.scripts.kubeadm import (
    emulated_by,
    keep_manifests,
    name_runtime,
    renew_kubelet_settings,
    wait_for_api,
)
from kubectl_upgrade.simulation.scripts.kubelet_config import write_config
from kubectl_upgrade.simulation.scripts.packages import install_kubelet
from kubectl_upgrade.simulation.scripts.quorum import require_quorum
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError, becomes

HOLD = "hold-connections"

# seconds
# the old static pods end, or a kubelet alone
_ENDED_AFTER, _KUBELET_ENDED_AFTER = 4, 0.5
# the timeout for a component that does not become ready
_GIVEN_UP_AFTER = 30
# how long the components of an interrupted attempt, and new ones after a trial, get to become ready
_RECOVERY_TIMEOUT, _READY_TIMEOUT = 30, 60
# how long systemd waits for the components of an interrupted attempt; a real node has no such limit
_WATCHED_SECONDS = 3600


async def replace_control_plane(action: Action, version: str, patches: str, _family: str, *emulated: str) -> None:
    """Start the static pods that kubeadm would write for this version, and its kubelet unless they emulate a minor."""
    node, cluster, target = action.node, action.cluster, Version.parse(version)
    await _finish_earlier(action)
    async with action.phase("write"):
        await wait_for_api(action)
        if target not in node.fetched and node.packages["kubeadm"] != target:
            raise ActionFailedError(REFUSED, f"there is no kubeadm {version} on this node")
        if patches == "standard" and node.patches != "standard":
            raise ActionFailedError(REFUSED, "no /etc/kubernetes/patches on this node")
        emulated_by(action, emulated)
        await action.takes(5)
    manifests = {}
    for component, static in node.static_pods.items():
        image, manifest_hash = cluster.manifest(node, component, target)
        stays = component == "etcd" and etcd_version(image) <= etcd_version(static.manifest_image)
        manifests[component] = (
            static.manifest if stays else (image, manifest_hash, cluster.configuration.emulated(component))
        )
    await _exchange(action, manifests, None if emulated else target)
    for component in manifests:
        drop_edits(node, component)
    if not emulated:
        await install_kubelet(action, target.bare)


async def replace_etcd(action: Action, tag: str) -> None:
    """Start the etcd member with another image."""
    await _finish_earlier(action)
    member = action.node.static_pods["etcd"]
    if etcd_version(member.manifest_image) <= etcd_version(tag):
        await _exchange(action, {"etcd": _with_tag(member.manifest, tag)}, None, certificates=False)


async def replace_kubelet(action: Action, version: str) -> None:
    """Start a worker's new kubelet with the settings that kubeadm writes for it."""
    await _finish_earlier(action)
    await _exchange(action, {}, Version.parse(version))


async def renew_files(action: Action, _patches: str, *files: str) -> None:
    """Start with regenerated files of the running version: manifests, the kubelet's configuration, or certificates."""
    node = action.node
    await _finish_earlier(action)
    async with action.phase("write"):
        await wait_for_api(action)
        await action.takes(3)
    manifests = {}
    for component, _, wanted in (file.partition("=") for file in files if "=" in file):
        version = Version.parse(node.static_pods["kube-apiserver"].manifest_image.rpartition(":")[2])
        manifests[component] = (action.cluster.manifest(node, component, version)[0], wanted, "")
    settings = "kubelet" in files and bool(node.kubelet.former_settings)
    renews = "certificates" in files or "names" in files
    await _exchange(action, manifests, None, certificates=renews, settings=settings)
    for component in manifests:
        node.static_pods[component].by_hand, node.static_pods[component].not_yet = [], []
    if "kubelet" in files:
        write_config(action.cluster, node)
    if "names" in files:
        node.certificate_names = [*dict.fromkeys((*node.certificate_names, *action.cluster.configuration.cert_sans))]


async def restore_control_plane(action: Action, backup: str, version: str, _family: str, *pins: str) -> None:
    """Start what a backup holds, with the kubelet of that version."""
    node, saved = action.node, action.node.saved_states[backup]
    manifests = await _saved_manifests(action, backup, version, pins)
    write_config(action.cluster, node, saved.kubelet_settings)
    node.kubelet.fail_cgroup_v1 = saved.configuration.fail_cgroup_v1
    node.kubelet.kubeadm_flags = list(saved.kubeadm_flags)
    await _exchange(action, manifests, saved.version, certificates=False)
    _restore_edits(action, backup)
    name_runtime(action, saved.version)
    await install_kubelet(action, saved.version.bare, "back")


async def restore_manifests(action: Action, backup: str, version: str, *pins: str) -> None:
    """Start the static pods that a backup holds. The kubelet stays."""
    await _exchange(action, await _saved_manifests(action, backup, version, pins), None, certificates=False)
    _restore_edits(action, backup)
    name_runtime(action, Version.parse(version))


def _restore_edits(action: Action, backup: str) -> None:
    for component, static in action.node.static_pods.items():
        static.by_hand = list(action.node.saved_states[backup].edits.get(component, ()))


async def _saved_manifests(action: Action, backup: str, version: str, pins: Sequence[str]) -> dict[str, Manifest]:
    saved = action.node.saved_states[backup]
    if saved.version != Version.parse(version):
        raise ActionFailedError(REFUSED, f"{backup} holds {saved.version}, not {version}")
    await _finish_earlier(action)
    manifests = dict(saved.manifests)
    for pin in pins:
        if pin.startswith("etcd="):
            manifests["etcd"] = _with_tag(manifests["etcd"], pin.removeprefix("etcd="))
    return manifests


def _with_tag(manifest: Manifest, tag: str) -> Manifest:
    """The manifest with another tag of its image."""
    image, manifest_hash, emulated = manifest
    other = sha256(f"{manifest_hash}{tag}".encode()).hexdigest()
    return f"{image.rpartition(':')[0]}:{tag}", f"sha256:{other}", emulated


async def end_replacement(action: Action, how: str) -> None:
    """Keep the components of an interrupted attempt if they are ready. Otherwise fail, or restore the old ones."""
    if how == "revert":
        await _finish_earlier(action)
    elif not await _keep_earlier(action):
        raise ActionFailedError(REFUSED, Tag.FAILED.line(_why_not_ready(action)))


async def _finish_earlier(action: Action) -> None:
    """Recover from an interrupted attempt: keep its components if they are ready, else restore the old ones."""
    if action.node.unfinished is None:
        return
    async with action.phase("earlier"):
        action.log("an earlier attempt was interrupted")
        if not await _keep_earlier(action):
            _keep_new_etcd(action.node)
            await _restart(action, list(action.node.static_pods), put_back=True)


def _keep_new_etcd(node: Node) -> None:
    """Recovery does not restore an etcd of another minor version, because the new one may have converted the data."""
    before, member = node.unfinished, node.static_pods.get("etcd")
    if before and member and etcd_version(before.manifests["etcd"][0])[:2] != etcd_version(member.manifest_image)[:2]:
        node.unfinished = replace(before, manifests={**before.manifests, "etcd": member.manifest})


async def _keep_earlier(action: Action) -> bool:
    """Close the exchange of an interrupted attempt if its components become ready. Returns whether they did."""
    await _resume_kubelet(action)
    if action.node.unfinished is not None and not await becomes(lambda: _is_ready(action), _RECOVERY_TIMEOUT):
        return False
    _close_exchange(action)
    return True


async def _resume_kubelet(action: Action) -> None:
    """Restore the old files and start the kubelet, if an interrupted attempt had not started the new ones yet."""
    node = action.node
    if node.unfinished is not None and not node.unfinished.started:
        stopped = [component for component in node.static_pods if not node.running(component)]
        await _stop_and_start(action, stopped, put_back=True)


async def _finish_by_systemd(action: Action) -> None:
    """What the node does by itself after the action has ended, unless another action takes that over."""
    node, interrupted = action.node, action.node.unfinished
    await asyncio.sleep(1)
    if node.running_unit is None:
        await _resume_kubelet(action)
    for _ in range(_WATCHED_SECONDS // 10):
        if node.unfinished is not interrupted:
            return
        if node.running_unit is None and _is_ready(action):
            _close_exchange(action)
        await asyncio.sleep(10)


def _is_ready(action: Action) -> bool:
    node = action.node
    return node.kubelet.active and all(map(node.running, node.static_pods)) and _has_quorum(action)


def _why_not_ready(action: Action) -> str:
    node = action.node
    if not node.kubelet.active:
        return "kubelet does not stay up"
    return f"{next((name for name in node.static_pods if not node.running(name)), 'etcd')} is not ready in time"


def _has_quorum(action: Action) -> bool:
    return not action.node.etcd_member or bool(action.cluster.etcd_members_up())


def _close_exchange(action: Action) -> None:
    """Accept the files that are on disk, so that they are no longer reverted."""
    closed, action.node.unfinished = action.node.unfinished, None
    if closed is not None and closed.certificates:
        action.node.certificates_made = action.cluster.now


@contextmanager
def _watched_by_systemd(action: Action) -> Iterator[None]:
    """If the action fails or is stopped during an exchange, let the node recover by itself in the background."""
    node = action.node
    try:
        yield
    except (ActionFailedError, asyncio.CancelledError) as error:
        if node.unfinished is not None and (isinstance(error, ActionFailedError) or action.unit.stopped):
            node.work.append(action.cluster.spawn(_finish_by_systemd(action)))
        raise


async def _exchange(
    action: Action,
    manifests: Mapping[str, Manifest],
    kubelet: Version | None,
    *,
    certificates: bool | None = None,
    settings: bool = False,
) -> None:
    """Install these manifests and this kubelet, restart what has changed, and revert if the kubelet does not start.

    `kubelet`: None keeps the current one. `certificates`: True if all are renewed, False if none are, and None if they
    are renewed only along with another change. `settings`: the kubelet's configuration has changed.
    """
    node = action.node
    changed = [name for name, manifest in manifests.items() if node.static_pods[name].manifest != manifest]
    new_kubelet = kubelet is not None and {kubelet} != {node.packages["kubelet"], node.kubelet.version}
    if not (changed or new_kubelet or certificates or settings):
        action.log("all files of this control plane are up to date")
        keep_manifests(node)
        return
    restarted = list(node.static_pods) if new_kubelet or certificates else changed
    with _watched_by_systemd(action):
        async with action.phase("exchange"):
            if "etcd" in restarted:
                await require_quorum(action, "restart this control plane")
            node.unfinished = before = Unfinished.of(node)
            for name in changed:
                node.static_pods[name].manifest = manifests[name]
            if kubelet is not None:
                node.kubelet_package = node.kubelet_package or node.packages["kubelet"]
                node.packages["kubelet"] = kubelet
                # the backup has the files that a control plane is restored to
                if kubelet > node.kubelet.version or not node.control_plane:
                    renew_kubelet_settings(action, kubelet)
                    node.kubelet.kubeadm_flags += _returned_flags(node, kubelet)
        await _restart_or_revert(action, before, restarted, certificates=certificates is not False)
    _close_exchange(action)
    keep_manifests(node)
    action.log(f"{node.packages['kubelet']} is ready")


async def _restart_or_revert(action: Action, before: Unfinished, restarted: list[str], *, certificates: bool) -> None:
    node = action.node
    async with action.phase("restart"):
        refusal = await _restart(action, restarted)
        node.unfinished = replace(before, started=True, certificates=certificates)
    if refusal is not None:
        await action.takes(_GIVEN_UP_AFTER)
        await _restart(action, list(node.static_pods), put_back=True)
        raise ActionFailedError(REFUSED, f"kubelet does not stay up: {refusal}. This node runs what it ran before")
    if "etcd" in restarted and not await becomes(lambda: _has_quorum(action), _READY_TIMEOUT):
        # The old components would have no quorum either, so the exchange stays open.
        silent = [other.name for other in action.cluster.control_planes if not (other.up and other.running("etcd"))]
        raise ActionFailedError(REFUSED, Tag.FAILED.line(f"etcd has no quorum: no answer from {' '.join(silent)}"))


def _returned_flags(node: Node, target: Version) -> list[str]:
    """Flags that a newer kubeadm removed, and that a rollback restores for the older kubelet."""
    there = {flag.partition("=")[0] for flag in node.kubelet.kubeadm_flags}
    taken = set(kubeadm_flags(target)) - set(kubeadm_flags(node.kubelet.version))
    return [flag for flag in sorted(taken) if flag.partition("=")[0] not in there]


async def _restart(action: Action, components: list[str], *, put_back: bool = False) -> str | None:
    """Stop these static pods and the kubelet, and start what is on disk. Return why the kubelet refuses to start."""
    node = action.node
    node.holds_connections = HOLD in action.unit.args and node.has_firewall
    try:
        return await _stop_and_start(action, components, put_back=put_back)
    finally:
        node.holds_connections = False


async def _stop_and_start(action: Action, components: list[str], *, put_back: bool) -> str | None:
    node, cluster = action.node, action.cluster
    node.kubelet.active = False
    for component in components:
        node.static_pods[component].running = False
        cluster.show_static_pod(node, component)
    await action.takes(_ENDED_AFTER if components else _KUBELET_ENDED_AFTER)
    if put_back:
        node.put_back()
    same_minor = node.kubelet.version.line == node.packages["kubelet"].line
    others = len(node.work)
    refusal = start_kubelet(cluster, node)
    if refusal is None and same_minor:
        node.work += [
            cluster.spawn(replace_static_pod(cluster, node, component, down=_ENDED_AFTER)) for component in components
        ]
    for swap in node.work[others:]:
        await asyncio.shield(swap)
    return refusal
