"""Finds changes by two operators at the same time, and etcd members that were stopped although another one was away."""

import asyncio
from collections.abc import Iterator

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.interfaces import Landed

LOCK = "/leases/upgrade-cp"
_EVERY_SECONDS = 5.0
# kubeadm replaces its node's etcd member, and a kubelet of another minor restarts it
STOPS_ETCD = ("kubeadm", "restart-kubelet")


def stale_changes(model: ModelCluster) -> str:
    """Name the changes of a client that has lost the lock. One is allowed, as its request may have been on its way.

    Releases of nodes do not count, because nodes check the fence for them. Nor do fences that the client has removed
    again: it fences all control planes at once, then reads the lock, and notices.
    """
    after_losing_lock: dict[int, list[Landed]] = {}
    for change, displaced in _after_displacement(model.landed):
        if change.client not in displaced:
            continue
        late = after_losing_lock.setdefault(change.client, [])
        if change.what.startswith("release "):
            fence = change.what.replace("release ", "fence ", 1) + " "
            late[:] = [earlier for earlier in late if not earlier.what.startswith(fence)]
        else:
            late.append(change)
    for changes in after_losing_lock.values():
        if len(changes) > 1:
            return f"a client went on after its lock was taken: {[change.what for change in changes]}"
    return ""


def _after_displacement(changes: list[Landed]) -> Iterator[tuple[Landed, frozenset[int]]]:
    """Yield every change, with the clients that had lost the lock before it."""
    holders: list[int] = []
    for change in changes:
        if (change.what.startswith("create ") and change.what.endswith(LOCK)) or _takes_lock(change, holders):
            holders.append(change.client)
        yield change, frozenset(holders[:-1]) - set(holders[-1:])


def _takes_lock(change: Landed, holders: list[int]) -> bool:
    """The first write of a client to the lock takes it. A late write by a former holder does not."""
    return change.what.startswith("patch ") and change.what.endswith(LOCK) and change.client not in holders


class Quorum:
    """Watches the etcd members. `violations` names each one that was stopped while another had long been away."""

    def __init__(self, model: ModelCluster) -> None:
        self.violations: list[str] = []
        self._model = model
        self._away_since: dict[str, float] = {}
        self._seen = 0

    async def watch(self) -> None:
        """Runs until cancelled."""
        while True:
            self._update()
            await asyncio.sleep(_EVERY_SECONDS)

    def _update(self) -> None:
        now = self._model.now
        for node in self._model.control_planes:
            if node.up and node.running("etcd"):
                self._away_since.pop(node.name, None)
            else:
                self._away_since.setdefault(node.name, now)
        for change in self._model.landed[self._seen :]:
            verb, _, rest = change.what.partition(" ")
            name, _, action = rest.partition(" ")
            if verb == "start" and action.startswith(STOPS_ETCD) and name.startswith("cp"):
                self._check_quorum(name, now)
        self._seen = len(self._model.landed)

    def _check_quorum(self, name: str, now: float) -> None:
        """Record a violation if another member has been away for three minutes: a health check would have found it."""
        for other, since in self._away_since.items():
            if other != name and now - since > 180:
                self.violations.append(f"etcd was stopped on {name}; {other} had been away for {now - since:.0f} s")
