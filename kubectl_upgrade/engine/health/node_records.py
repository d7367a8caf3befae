"""Keeps the record of each unfinished node in an annotation of its Node, where any client of the run finds it.

A *record* lists what a node ran and offered before the run changed it. The node is *unfinished* until all of that is
healthy again.
"""

import re
from contextlib import suppress
from dataclasses import dataclass, field

import msgspec

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.run_state.stored_json import decode_json
from kubectl_upgrade.model.errors import ConflictError, NotFoundError
from kubectl_upgrade.model.names import RECORD_ANNOTATION
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.regressions.node_record import NodeRecord
from kubectl_upgrade.workloads.regressions.other_owners import CustomOwner
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES
from kubectl_upgrade.world import Json

_TRIES = 10
# the names of kubelets become arguments of a script on a control plane
_NODE_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
_MOST_KUBELETS = 10


@dataclass(slots=True)
class NodeRecords:
    """The nodes that the run has changed, and the records of those that have not recovered yet."""

    unfinished: dict[str, NodeRecord] = field(default_factory=dict)
    recovering: set[str] = field(default_factory=set)
    """the unfinished nodes whose steps are done"""
    inherited: set[str] = field(default_factory=set)
    """those of them that an earlier apply has left"""
    touched: set[str] = field(default_factory=set)
    """the nodes that the run has changed, from the end of their steps on"""


class _Stored(msgspec.Struct, rename="camel"):
    """A `NodeRecord` as JSON in the annotation, with the short ID of its run."""

    run: str
    subject: str
    baseline: str
    local: list[tuple[str, str, int]]
    custom_owners: list[tuple[Workload, CustomOwner]]
    uncounted_pods: dict[str, Workload]
    taints: list[str]
    labels: dict[str, str]
    resources: dict[str, float]
    reached_kubelets: list[str] = []


def _encoded(run: Run, record: NodeRecord) -> str:
    stored = _Stored(
        run=run.short_id,
        subject=record.subject,
        baseline=baseline_store.encode_baseline(record.baseline),
        local=[(workload.kind, workload.name, count) for workload, count in record.local.items()],
        custom_owners=list(record.custom_owners.items()),
        uncounted_pods=dict(record.uncounted_pods),
        taints=sorted(record.taints),
        labels=dict(record.labels),
        resources=dict(record.resources),
        reached_kubelets=sorted(record.reached_kubelets),
    )
    return msgspec.json.encode(stored).decode()


def _decoded(run: Run, text: str) -> NodeRecord | None:
    """None if the text is not a record of this run. A kubelet can write its Node's annotations, so it is untrusted."""
    stored = decode_json(text, _Stored)
    if stored is None:
        return None
    baseline = baseline_store.decode_baseline(stored.baseline)
    if baseline is None or stored.run != run.short_id:
        return None
    if not all(workload.has_valid_namespace for workload in baseline.entries if workload.kind in OWNER_RESOURCES):
        return None
    local = {Workload(kind, name): count for kind, name, count in stored.local}
    return NodeRecord(
        subject=stored.subject,
        baseline=baseline,
        local={w: count for w, count in local.items() if w in baseline.entries and w.has_valid_namespace},
        custom_owners=dict(stored.custom_owners),
        uncounted_pods={
            uid: Workload(*map(visible, owner))
            for uid, owner in stored.uncounted_pods.items()
            if owner.has_valid_namespace
        },
        taints=frozenset(stored.taints),
        resources={visible(name): value for name, value in stored.resources.items()},
        labels={visible(key): value for key, value in stored.labels.items()},
        reached_kubelets=frozenset(filter(_NODE_NAME.fullmatch, stored.reached_kubelets[:_MOST_KUBELETS])),
    )


async def load_records(run: Run) -> None:
    """Find the nodes that earlier applies have touched or left unfinished."""
    records, history = run.state(NodeRecords), run.history
    records.touched |= history.nodes_done(run.plan)
    for node in await run.api(run.node_list.fresh):
        if record := _decoded(run, node.annotations.get(RECORD_ANNOTATION, "")):
            records.unfinished[node.name] = record
            if record.subject in history.targets_done:
                records.recovering.add(node.name)
                records.inherited.add(node.name)


def recorded_taints(run: Run, name: str) -> frozenset[str]:
    """The keys of the taints that the node had at the start of its turn."""
    record = run.state(NodeRecords).unfinished.get(name)
    return record.taints if record else frozenset()


async def save_record(run: Run, name: str, record: NodeRecord) -> None:
    """Store the record. The node must not be changed before this returns."""
    run.state(NodeRecords).unfinished[name] = record
    await run.api(lambda: _annotate(run, name, _encoded(run, record)))


async def remove_record(run: Run, name: str) -> None:
    """Mark the node as finished."""
    await run.api(lambda: _annotate(run, name, None))
    records = run.state(NodeRecords)
    records.unfinished.pop(name, None)
    records.recovering.discard(name)
    records.inherited.discard(name)


async def remove_records(run: Run) -> None:
    """Remove the records that are left at the end of a run, also those of other runs."""
    left = [node.name for node in await run.api(run.node_list.fresh) if RECORD_ANNOTATION in node.annotations]
    await run_limited(lambda name: remove_record(run, name), left)


async def _annotate(run: Run, name: str, text: str | None) -> None:
    """Set the Node's record annotation, or remove it if `text` is None. A deleted Node is ignored.

    The patch has the uid and resourceVersion as preconditions, which reject the late request of a client whose run was
    taken over.
    """
    path = f"/api/v1/nodes/{name}"
    with suppress(NotFoundError):
        for tries_left in reversed(range(_TRIES)):
            current = (await run.world.cluster.get(path))["metadata"]
            if (current.get("annotations") or {}).get(RECORD_ANNOTATION) == text:
                return
            metadata: Json = {key: current[key] for key in ("uid", "resourceVersion")}
            try:
                await run.cluster.patch(path, {"metadata": {**metadata, "annotations": {RECORD_ANNOTATION: text}}})
            except ConflictError:
                if not tries_left:
                    raise
            else:
                return


def is_changing_workers(run: Run) -> bool:
    """Whether the steps of some worker are in progress."""
    return not run.working_on <= run.state(NodeRecords).recovering
