"""Reads the Leases of Nodes for proof that their kubelets still report.

A Node's Ready condition is no proof. A restarted kube-controller-manager first has to become the leader, and then gives
every Node a new node-monitor-grace-period, which a cluster may have raised to minutes.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import NamedTuple

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.shapes import LeaseShape
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.text.formatting import natural_sort_key, some_of
from kubectl_upgrade.world import Json
from kubectl_upgrade.world.polling import Polls

_NODE_LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
# a kubelet renews its Lease four times within the Lease's duration, which is 40 s by default
_RENEWALS, _DEFAULT_DURATION = 4, 40
# for a slow request, and for clocks that differ
_MARGIN_SECONDS = 5
_POLL_SECONDS = 5
_LIMIT_SECONDS = 120


class _Heartbeat(NamedTuple):
    node: str
    at: float
    """in seconds since 1970, by the node's clock"""
    interval: float


async def wait_for_heartbeats(run: Run) -> list[str]:
    """Wait until each kubelet has just renewed its Lease, or its Node is NotReady, which the health gate then judges.

    Returns the Nodes that remain Ready without a heartbeat.
    """
    clock = run.world.clock
    first = await _read(run)
    now = clock.now().timestamp()
    silent = {name for name, beat in first.items() if abs(now - beat.at) > beat.interval + _MARGIN_SECONDS}
    async for again in Polls(clock, _POLL_SECONDS, _LIMIT_SECONDS):
        if again:  # any renewal counts from now on, because the node's clock may be wrong
            latest = await _read(run)
            silent = {name for name in silent if latest.get(name) == first[name]}
        if silent:
            silent &= {node.name for node in await run.api(run.node_list.fresh) if node.ready}
        if not silent:
            break
        run.notify_once(f"waiting for a heartbeat of the kubelet on {some_of(sorted(silent, key=natural_sort_key))}")
        run.raise_if_stopped("waiting for the heartbeats of kubelets")
    return sorted(silent, key=natural_sort_key)


async def _read(run: Run) -> Mapping[str, _Heartbeat]:
    try:
        heartbeats = await run.api(lambda: run.world.cluster.list_mapped(_NODE_LEASES, _heartbeat, shape=LeaseShape))
    except ApiError as error:
        if not error.is_forbidden:
            raise
        run.notify_once(
            "you may not list the Leases in kube-node-lease, so only the Nodes' Ready conditions show whether their "
            "kubelets still report; see `kubectl upgrade-cp rbac`"
        )
        return {}
    return {heartbeat.node: heartbeat for heartbeat in heartbeats}


def _heartbeat(lease: Json) -> _Heartbeat | None:
    spec = lease.get("spec", {})
    if not spec.get("renewTime"):
        return None
    at = datetime.fromisoformat(spec["renewTime"]).timestamp()
    return _Heartbeat(
        lease["metadata"]["name"], at, (spec.get("leaseDurationSeconds") or _DEFAULT_DURATION) / _RENEWALS
    )
