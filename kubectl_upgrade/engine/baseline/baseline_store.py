"""Keeps a run's health baseline in its journal, and in a Lease for a client that takes over without the journal.

The *baseline* says how healthy each workload was before the run. Its Lease also has the run's outages. It is separate
from the run's lock, another Lease, because that one is read before every change.
"""

import zlib
from contextlib import suppress
from dataclasses import dataclass, field, replace

import msgspec

from kubectl_upgrade.engine.baseline import snapshot_store
from kubectl_upgrade.engine.baseline.outage_store import decode_outages, encode_outages
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import unanswered
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.forbidden import FORBIDDEN
from kubectl_upgrade.model.errors import AccessError, ApiError, ConflictError, NotFoundError
from kubectl_upgrade.model.names import BASELINE_NAME, BASELINE_PATH, LOCK_COLLECTION, LOCK_NAME
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.downtime import Downtime, Span
from kubectl_upgrade.model.run.excuse import Excuse
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.excuses.uncounted import SHORTENED_BASELINE
from kubectl_upgrade.workloads.health import Baseline, BaselineEntry, Workload
from kubectl_upgrade.world import Cluster

_RUN, _BASELINE, _OUTAGES = "upgrade-cp/run", "upgrade-cp/baseline", "upgrade-cp/outages"
# the API server allows 256 KiB for all annotations of an object
_LONGEST = 250_000
# if both do not fit, the snapshot from before the run gets this much of it
_LONGEST_SNAPSHOT = 125_000


class _Entry(msgspec.Struct, array_like=True):
    """The stored form of a workload and its `BaselineEntry`."""

    kind: str
    name: str
    replicas: int
    revisions: list[str]
    nodes: list[int]
    """positions in the list of nodes, delta-encoded so that they compress well"""
    moved_after: float | None = -1
    """pods created after this time replace evicted ones. The default makes the run responsible for all pods"""
    unrelated: int = 0
    unrelated_pods: list[str] = []
    everywhere: bool = False
    generation: int = 0


class _Stored(msgspec.Struct, rename="camel", omit_defaults=True):
    """The stored form of a `Baseline`."""

    nodes: list[str]
    workloads: list[_Entry]
    ignored: list[str]
    taken_at: float = 0
    settled_after: str = ""
    settled_at: float = 0
    failing: list[tuple[Workload, list[str]]] = []
    excuses: list[Excuse] = []
    cordoned: list[str] = []
    crash_looping: list[tuple[Workload, int]] = []
    before: str = ""


@dataclass(slots=True)
class _InLease:
    """The outages that this client has last written to the Lease."""

    outages: dict[tuple[str, str], list[Span]] = field(default_factory=dict)


def encode_baseline(baseline: Baseline) -> str:
    """The baseline as compressed JSON in Base64."""
    nodes = sorted({node for served in baseline.entries.values() for node in served.nodes})
    position = {node: number for number, node in enumerate(nodes)}
    entries = []
    for workload, served in sorted(baseline.entries.items()):
        distances = snapshot_store.distances_of(served.nodes, position)
        entry = _Entry(*workload, served.replicas, sorted(served.revisions), distances, served.moved_after)
        entry.unrelated, entry.unrelated_pods = served.unrelated, sorted(served.unrelated_pods)
        entry.everywhere, entry.generation = served.everywhere, served.generation
        entries.append(entry)
    stored = _Stored(
        nodes=nodes,
        workloads=entries,
        ignored=sorted(baseline.ignored),
        taken_at=baseline.taken_at,
        settled_after=baseline.settled_after,
        settled_at=baseline.settled_at,
        failing=sorted((workload, sorted(untried)) for workload, untried in baseline.failing.items()),
        excuses=sorted(baseline.excuses),
        cordoned=sorted(baseline.cordoned),
        crash_looping=sorted(baseline.crash_looping.items()),
        before=baseline.before,
    )
    return snapshot_store.pack(stored)


def decode_baseline(text: str) -> Baseline | None:
    """Decode the text from `encode_baseline`, or return None if it is invalid."""
    try:
        stored = msgspec.json.decode(snapshot_store.unpack(text), type=_Stored)
        served = {
            Workload(visible(entry.kind), visible(entry.name)): BaselineEntry(
                replicas=entry.replicas,
                nodes=snapshot_store.nodes_at(entry.nodes, stored.nodes),
                revisions=frozenset(entry.revisions),
                moved_after=entry.moved_after,
                unrelated=entry.unrelated,
                everywhere=entry.everywhere,
                generation=entry.generation,
                unrelated_pods=frozenset(entry.unrelated_pods),
            )
            for entry in stored.workloads
        }
    except ValueError, IndexError, zlib.error, msgspec.MsgspecError:
        return None
    return Baseline(
        entries=served,
        ignored=frozenset(map(visible, stored.ignored)),
        taken_at=stored.taken_at,
        settled_after=stored.settled_after,
        settled_at=stored.settled_at,
        failing={workload: frozenset(untried) for workload, untried in stored.failing if workload in served},
        excuses=frozenset(
            Excuse(excuse.kind, visible(excuse.subject), visible(excuse.evidence)) for excuse in stored.excuses
        ),
        cordoned=frozenset(stored.cordoned),
        crash_looping=dict(stored.crash_looping),
        before=stored.before,
    )


async def load(run: Run) -> Baseline | None:
    """The baseline that an earlier apply of this run took, if there is one."""
    if run.history.baseline:
        return decode_baseline(run.history.baseline)
    return (await run.api(lambda: read_lease(run.world.cluster, run.fence.run)))[0]


async def read_lease(cluster: Cluster, run_id: str, api_ahead: float = 0) -> tuple[Baseline | None, Downtime]:
    """Read the baseline and the outages from the Lease. They are None and empty unless it belongs to this run.

    `api_ahead` is the number of seconds by which the API servers' clock is ahead of ours.
    """
    try:
        annotations = (await cluster.get(BASELINE_PATH))["metadata"].get("annotations") or {}
    except ApiError as error:
        if unanswered(error):
            raise
        annotations = {}
    if annotations.get(_RUN) != run_id:
        return None, Downtime()
    return decode_baseline(annotations.get(_BASELINE, "")), decode_outages(annotations.get(_OUTAGES, ""), api_ahead)


async def share_outages(run: Run) -> None:
    """Write the outages to the Lease if they have changed. Try once, because the API server may be what is down."""
    if (outages := dict(run.history.downtime.outages)) != run.state(_InLease).outages:
        with suppress(AccessError):
            await run.cluster.patch(BASELINE_PATH, {"metadata": {"annotations": {_OUTAGES: _outages(run)}}})
            run.state(_InLease).outages = outages


def _outages(run: Run) -> str:
    return encode_outages(run.history.downtime, run.world.clock.now().timestamp(), run.clocks_ahead.get("", 0))


async def save(run: Run, baseline: Baseline) -> None:
    """Write the baseline to the journal and the Lease if it has changed. A rejected Lease write is only a warning."""
    text = encode_baseline(baseline)
    if text != run.history.baseline:
        await run.history.record(journal_event.Baseline(baseline=text))
    shared = baseline
    # If it does not fit into the Lease, shorten the snapshot, and then drop the smallest workloads.
    if len(text) > _LONGEST:
        shared = replace(shared, before=snapshot_store.shorten_snapshot(shared.before, _LONGEST_SNAPSHOT))
        text = encode_baseline(shared)
    while len(text) > _LONGEST and shared.entries:
        largest = sorted(shared.entries.items(), key=lambda pair: -pair[1].replicas - len(pair[1].nodes))
        kept = dict(largest[: len(largest) * 3 // 4])
        shared = replace(shared, entries=kept, excuses=shared.excuses | {SHORTENED_BASELINE})
        text = encode_baseline(shared)
    if shared.entries is not baseline.entries:
        run.notify_once(
            f"if another client takes over this run, its health gate will only cover the {len(shared.entries)} "
            "largest workloads"
        )
    try:
        await run.api(lambda: _write_lease(run, text))
    except ConflictError:  # an earlier request created it, but the response was lost
        return
    except ApiError as error:
        if unanswered(error):
            raise
        why = "you lack the permission to create and patch it" if error.status == FORBIDDEN else error.message
        run.notify_once(
            f"cannot store the health baseline in the Lease {BASELINE_NAME}, so a client that takes over this run "
            f"would record a new one: {why}; see `kubectl upgrade-cp rbac`"
        )


async def _write_lease(run: Run, text: str) -> None:
    held = await lock.require(run.world.cluster, run.fence)
    # the garbage collector deletes it together with the lock
    owner = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "name": LOCK_NAME, "uid": held.uid}
    # in one write, so that the time up to which the outages are known also applies to the baseline
    annotations = {_RUN: run.fence.run, _BASELINE: text, _OUTAGES: _outages(run)}
    wanted, outages = {"annotations": annotations, "ownerReferences": [owner]}, dict(run.history.downtime.outages)
    try:
        await run.cluster.patch(BASELINE_PATH, {"metadata": wanted})
    except NotFoundError:
        await run.cluster.create(LOCK_COLLECTION, lock.new_lease(BASELINE_NAME, wanted, spec={}))
    run.state(_InLease).outages = outages
