"""The actions that save and delete backups."""

import asyncio
from hashlib import sha256

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation.helper import Unit
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.scripts import rollback
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError
from kubectl_upgrade.world import BACKUP_PARTS, BACKUP_SUMS

# how often backup-etcd looks for the member, which starts later than the node after a reboot
_ETCD_LOOKS, _ETCD_LOOK_SECONDS = 100, 3


async def backup_etcd(action: Action, version: str, backup_id: str = "", keep: str = "", _unwatched: str = "") -> None:
    """Back up etcd and the node's files, unless that backup exists. With an ID, it is an on-demand backup."""
    node, name = action.node, f"{backup_id or action.short_run_id}-{version}"
    rotated = [other for other, rotates in node.on_demand_backups.items() if keep and rotates and other != name]
    _delete(action, *(other for other in rotated if other in node.partial_backups))
    if name not in node.backups:
        await _await_member(node)
        if keep and action.cluster.external_etcd_authenticates:
            raise ActionFailedError(1, "cannot take a snapshot of the external etcd: etcdserver: permission denied")
        if backup_id:
            node.on_demand_backups[f"{name}.partial"] = bool(keep)
        await _save(action, name)
        if backup_id:
            node.on_demand_backups[name] = bool(keep)
    action.log(f"saved: /var/backups/upgrade-cp/{name}")
    if keep not in {"", "all"}:
        _delete(action, *[other for other in reversed(rotated) if other in node.backups][int(keep) - 1 :])


def remove_partial_backups(node: Node, units: list[Unit]) -> None:
    """Delete the incomplete backups of these units, as helper.sh does when it releases the node."""
    for unit in units:
        if unit.action == "backup-etcd":
            version, backup_id, *_ = *unit.args, unit.name.split("-")[2]
            _forget(node, f"{backup_id}-{version}.partial")


async def _await_member(node: Node) -> None:
    for _ in range(_ETCD_LOOKS):
        if node.running("etcd") or not node.etcd_member:
            return
        await asyncio.sleep(_ETCD_LOOK_SECONDS)
    raise ActionFailedError(REFUSED, "etcd is not running")


async def _save(action: Action, name: str) -> None:
    node = action.node
    # a reboot leaves it there, a failure removes it
    node.partial_backups.add(f"{name}.partial")
    try:
        async with action.phase("snapshot"):
            await action.takes(2, 4)
    except ActionFailedError:
        _forget(node, f"{name}.partial")
        raise
    _forget(node, f"{name}.partial")
    parts = {part: f"{part} of {node.name}, {name}\n".encode() for part in BACKUP_PARTS}
    if action.cluster.external_etcd_authenticates:
        action.log(Tag.NOT_SAVED.line("a snapshot of the external etcd: etcdserver: permission denied"))
        parts = {"kubernetes.tar": parts["kubernetes.tar"]}
    sums = "".join(f"{sha256(content).hexdigest()}  {part}\n" for part, content in parts.items())
    node.backups[name] = {**parts, BACKUP_SUMS: sums.encode()}
    node.saved_states[name] = rollback.current_state(action)
    if not node.admin_conf:
        action.log(Tag.NOT_SAVED.line("kubeadm's ConfigMaps and add-ons: no /etc/kubernetes/admin.conf on this node"))


async def remove_backups(action: Action, *names: str) -> None:
    """Delete backups, including incomplete ones."""
    async with action.phase("delete"):
        await action.takes(0.2)
        _delete(action, *names)


def _delete(action: Action, *names: str) -> None:
    for name in names:
        _forget(action.node, name)
        action.log(f"deleted: {action.node.repair_copies.pop(name, f'/var/backups/upgrade-cp/{name}')}")


def _forget(node: Node, name: str) -> None:
    node.backups.pop(name, None)
    node.saved_states.pop(name, None)
    node.on_demand_backups.pop(name, None)
    node.partial_backups.discard(name)
