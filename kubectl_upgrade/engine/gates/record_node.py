"""Records what a node runs and offers, before the run changes it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from math import inf

from kubectl_upgrade.engine.gates import baseline_store
from kubectl_upgrade.engine.gates.excused import scope_of
from kubectl_upgrade.engine.gates.kubelet_access import reached_kubelets
from kubectl_upgrade.engine.gates.node_records import NodeRecords, save_record
from kubectl_upgrade.engine.gates.shared_reads import shared_reads
from kubectl_upgrade.engine.gates.undrained_pods import record_undrained_pods
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.workloads.excuses.scope import unrelated_excuse
from kubectl_upgrade.workloads.health import (
    CONDITION,
    DAEMON_SET,
    ENDPOINT,
    NODE,
    STATEFUL_SET,
    Baseline,
    BaselineEntry,
    Health,
    Workload,
)
from kubectl_upgrade.workloads.node_record import NodeRecord, NodeState
from kubectl_upgrade.workloads.other_owners import CustomOwner
from kubectl_upgrade.workloads.regressions import lost_replicas, with_unrelated
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES


@dataclass(slots=True)
class _OnEveryNode:
    workloads: list[Workload] | None = None
    """the DaemonSets, static pods, drivers, devices and conditions of the baseline"""


async def record_node(run: Run, stage_target: StageTarget, phase: Phase) -> None:
    """Record what the node runs and offers. `phase` is the one in which this apply found it."""
    name, stage, records = stage_target.target.name, stage_target.stage, run.state(NodeRecords)
    if stage.is_non_disruptive or not isinstance(stage_target.target, ControlPlane | Worker):
        return
    earlier = records.unfinished.get(name)
    if earlier and earlier.subject != str(stage_target) and name not in records.recovering:
        return  # a client without the journal repeats an earlier stage
    state = await run.api(lambda: run.health.node(name))
    if state is None:
        return
    records.recovering.discard(name)
    records.inherited.discard(name)
    now = run.world.clock.now().timestamp()
    here = {one: entry for one, entry in Baseline.of(state.health, now).served.items() if entry.was_healthy}
    replicated = [workload for workload in state.health.instances if not workload.is_per_node]
    health = await run.api(lambda: _pods_of(run, state, replicated)) or Health(instances={})
    stateful_sets = [workload for workload in replicated if workload.kind == STATEFUL_SET]
    health = replace(health, owners=await run.api(lambda: shared_reads(run).owners(stateful_sets)))

    # a run of an earlier release has changed the node without a record
    untouched = phase <= Phase.PREPARED and not (earlier or name in records.touched)
    has_failures = untouched and _note_earlier_failures(run, state, health, replicated)
    local = {workload: here[workload].replicas for workload in replicated if workload in here}
    served = _own_workloads(run, name, here) | {one: _owed(run, one, health) for one in local}
    if stage.steps_of(DrainNode):
        _note_moves(run, health, replicated)
    record = NodeRecord(
        subject=str(stage_target),
        baseline=Baseline(served=served),
        local=local,
        custom_owners=await _custom_owners(run, state, local),
        uncounted_pods=state.uncounted_pods(),
        taints=frozenset(state.taints()),
        labels=state.required_labels(),
        resources=state.required_resources(),
        reached_kubelets=await reached_kubelets(run, stage_target),
    )
    if phase < Phase.DISRUPTED:
        await record_undrained_pods(run, stage_target, state)
    if has_failures:
        await baseline_store.save(run, _baseline(run))
    await save_record(run, name, earlier.extended(record) if earlier else record)


async def _pods_of(run: Run, state: NodeState, workloads: Collection[Workload]) -> Health | None:
    """The gate before this node has often just listed them. That list is used where it agrees with the node's own."""
    reads, began = shared_reads(run), run.world.clock.monotonic()
    health = await reads.pods(workloads, began - reads.share_seconds(workloads))
    if health is None:
        return None
    reused = (one for one in workloads if reads.listed_at(one) < began)
    await reads.pods(
        [one for one in reused if any(pod not in health.instances[one] for pod in state.health.instances[one])]
    )
    return await reads.pods(workloads, -inf)


async def _custom_owners(run: Run, state: NodeState, workloads: Iterable[Workload]) -> dict[Workload, CustomOwner]:
    custom = [one for one in workloads if one.kind not in OWNER_RESOURCES]
    versions = state.api_versions() if custom else {}
    found = {
        one: await run.api(partial(shared_reads(run).other_owners.record, one, versions.get(one, ""))) for one in custom
    }
    return {workload: owner for workload, owner in found.items() if owner}


def _baseline(run: Run) -> Baseline:
    return run.replicas.baseline or Baseline(served={})


def _expected_on(run: Run, node: str) -> dict[Workload, BaselineEntry]:
    """The baseline's entries for what belongs to this node."""
    served, known = _baseline(run).served, run.state(_OnEveryNode)
    if known.workloads is None:
        known.workloads = [one for one in served if one.is_per_node and one.kind not in {NODE, ENDPOINT.kind}]
    workloads = (Workload(NODE, node), *known.workloads)
    return {one: served[one] for one in workloads if one in served and node in served[one].nodes}


def _note_earlier_failures(run: Run, state: NodeState, health: Health, replicated: Iterable[Workload]) -> bool:
    """Take what has already failed on an untouched node out of the baseline. Returns whether there is any."""
    baseline, scope = _baseline(run), scope_of(run)
    entries = {
        workload: replace(entry, nodes=entry.nodes - {state.name})
        for workload, entry in _expected_on(run, state.name).items()
        if not state.health.tally(workload).ready
        and workload.kind not in state.health.unread
        and not scope.covers(workload, state.name, next(iter(state.health.live(workload)), None))
    }
    present = (one for one in entries if state.health.live(one))
    failed = [f"{one} is {'true' if one.kind == CONDITION else 'not Ready'} on {state.name}" for one in present]
    has_failures = bool(entries)
    # the last comparison names what is unhealthy, but can no longer tell that these are missing
    missing = {unrelated_excuse(one) for one in entries if not state.health.live(one) and one.kind != DAEMON_SET}
    for workload in replicated:
        if entry := baseline.served.get(workload):
            lost = lost_replicas(workload, entry, health, scope)
            entries[workload] = with_unrelated(entry, lost)
            if lost and entries[workload].unrelated > entry.unrelated and state.health.tally(workload).unready:
                failed.append(str(lost))
    for line in failed:
        run.note(f"this failed before the run changed {state.name}, so it does not stop the run: {line}")
    run.replicas.baseline = replace(baseline.updated(entries), excuses=baseline.excuses | missing)
    return has_failures or bool(failed)


def _own_workloads(run: Run, node: str, here: Mapping[Workload, BaselineEntry]) -> dict[Workload, BaselineEntry]:
    """What belongs to the node and is Ready now, or was when the run first changed the node."""
    found = {workload: entry for workload, entry in here.items() if workload.is_per_node}
    for workload, entry in _expected_on(run, node).items():
        revisions = entry.revisions | (found[workload].revisions if workload in found else frozenset())
        found[workload] = BaselineEntry(nodes=frozenset({node}), revisions=revisions)
    return found


def _owed(run: Run, workload: Workload, health: Health) -> BaselineEntry:
    """The replicas that must be Ready after the node: those that are now, and those that the run is still moving."""
    records, baseline, tally = run.state(NodeRecords), _baseline(run), health.tally(workload)
    others = (record.baseline.served.get(workload) for record in records.unfinished.values())
    earlier = (baseline.served.get(workload), max(filter(None, others), key=lambda one: one.replicas, default=None))
    losses = (lost_replicas(workload, entry, health, scope_of(run)) for entry in earlier if entry)
    moving = max((lost.owed for lost in losses if lost), default=0)
    guarded = baseline.served.get(workload, BaselineEntry()).replicas
    serving = min(tally.ready, max(guarded, tally.ready - baseline.unproven(workload, tally)))
    return BaselineEntry(
        replicas=serving + moving,
        revisions=health.guarded_revisions(workload).union(*(entry.revisions for entry in earlier if entry)),
        moved_after=tally.newest,
    )


def _note_moves(run: Run, health: Health, workloads: Iterable[Workload]) -> None:
    """From now on, the run answers for the new pods of these workloads, and for templates that only a drain uses."""
    baseline, entries = _baseline(run), {}
    for workload in workloads:
        if entry := baseline.served.get(workload):
            tally = health.tally(workload)
            entries[workload] = replace(
                entry,
                moved_after=tally.newest if entry.moved_after is None else entry.moved_after,
                revisions=entry.revisions | (health.guarded_revisions(workload) - tally.revisions),
            )
    run.replicas.baseline = baseline.updated(entries)
