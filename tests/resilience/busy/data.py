"""Adds workloads that keep data on their nodes, and finds out what the run's evictions have cost them."""

import random

from tests.resilience.busy.judge import LostData
from tests.support.data_apps import NETWORK_DISK, DataApp, claim, empty_dir, host_path

# name → its kind, its mounts, and whether its owner would miss the data
_APPS = {
    "history": ("StatefulSet", lambda _: {"/prometheus": empty_dir("series")}, True),
    "ledger": ("Deployment", lambda _: {"/var/lib/postgresql": empty_dir("pg")}, True),
    "wiki": ("Deployment", lambda _: {"/wiki": host_path("/srv/wiki")}, True),
    "mysql": ("StatefulSet", lambda model: {"/db": claim(model, "mysql", hostPath={"path": "/mnt/mysql"})}, True),
    "archive": ("StatefulSet", lambda model: {"/archive": claim(model, "archive", **NETWORK_DISK)}, True),
    # nothing in its spec tells this from scratch space
    "gallery": ("Deployment", lambda _: {"/app/photos": empty_dir("photos")}, True),
    "renderer": ("Deployment", lambda _: {"/work": empty_dir("scratch")}, False),
    "proxy": ("Deployment", lambda _: {"/var/cache/nginx": empty_dir("nginx")}, False),
}
_SHARE = 0.3


class DataApps:
    """Has a generator of its own, so that the rest of a seed's story does not depend on it."""

    def __init__(self, model, workers, seed):
        chance = random.Random(f"data {seed}")  # noqa: S311 - no secret
        self._apps, self._first_nodes, self._evicted = [], {}, set()
        for name, (kind, mounts, _) in _APPS.items():
            if chance.random() < _SHARE:
                self._first_nodes[name] = chance.choice(workers)
                self._apps.append(DataApp(model, kind, name, [self._first_nodes[name]], mounts(model)))
        evict = model.workloads.evict

        def evict_and_note(at, body, *, dry_run=False):
            answer = evict(at, body, dry_run=dry_run)
            if not dry_run:
                self._evicted.add(body.get("deleteOptions", {}).get("preconditions", {}).get("uid"))
            return answer

        model.workloads.evict = evict_and_note

    def lost(self):
        losers = (app for app in self._apps if any(record.writer in self._evicted for record in app.lost))
        return [LostData(f"shop/{app.name}", is_state=_APPS[app.name][2]) for app in losers]

    def moved_from(self, nodes):
        """The workloads that had their state on one of these nodes, and have started afresh on another one."""
        moved = (app for app in self._apps if self._first_nodes[app.name] in nodes and app.lost)
        return frozenset(f"shop/{app.name}" for app in moved if _APPS[app.name][2])
