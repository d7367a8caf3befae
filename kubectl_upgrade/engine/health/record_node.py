"""Records what a node runs and offers before the run changes it, so that `node_gate.py` can wait until that is back.

The *baseline* says how healthy each workload of the cluster was before the run; a node's *record* is its equivalent for
one node. A *per-node* workload, such as a DaemonSet or a driver, must return on the same node. A *replicated* one may
return anywhere. A *revision* is a pod template, and an *excuse* is a reason why a failure is not the run's fault.

A node's record is *unfinished* until the node has passed its gate. The node is *recovering* once its steps are done,
and *inherited* if an earlier apply left it so. It is *touched* from the end of its steps for the rest of the run.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from math import inf

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.health.excuses import scope_of
from kubectl_upgrade.engine.health.kubelet_access import reached_kubelets
from kubectl_upgrade.engine.health.node_records import NodeRecords, save_record
from kubectl_upgrade.engine.result.undrained_pods import record_undrained_pods
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.workloads.excuses.scope import unrelated_excuse
from kubectl_upgrade.workloads.health import (
    CONDITION,
    DAEMON_SET,
    ENDPOINT,
    NODE,
    POD,
    STATEFUL_SET,
    Baseline,
    BaselineEntry,
    Health,
    Workload,
)
from kubectl_upgrade.workloads.regressions.compare import lost_replicas, with_unrelated
from kubectl_upgrade.workloads.regressions.node_record import NodeRecord, NodeState
from kubectl_upgrade.workloads.regressions.other_owners import CustomOwner
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES


@dataclass(slots=True)
class _PerNodeCache:
    workloads: list[Workload] | None = None
    """the DaemonSets, static pods, drivers, devices and conditions of the baseline"""


async def record_node(run: Run, stage_target: StageTarget, phase: Phase) -> None:
    """Record what the node runs and offers. `phase` says how far the node had come when this apply found it."""
    name, stage = stage_target.target.name, stage_target.stage
    records = run.state(NodeRecords)
    if stage.is_non_disruptive or not isinstance(stage_target.target, ControlPlane | Worker):
        return
    earlier_record = records.unfinished.get(name)
    if earlier_record and earlier_record.subject != str(stage_target) and name not in records.recovering:
        # A client without the journal is repeating an earlier stage. Keep the record of the stage that is unfinished.
        return
    state = await run.api(lambda: run.health.node(name))
    if state is None:  # the Node was deleted
        return
    records.recovering.discard(name)
    records.inherited.discard(name)

    on_node = Baseline.of(state.health, run.world.clock.now().timestamp()).entries
    healthy_here = {workload: entry for workload, entry in on_node.items() if entry.was_healthy}
    replicated = [workload for workload in state.health.instances if not workload.is_per_node]
    health = await run.api(lambda: _pods_of(run, state, replicated)) or Health(instances={})
    stateful_sets = [workload for workload in replicated if workload.kind == STATEFUL_SET]
    health = replace(health, owners=await run.api(lambda: run.shared_reads.owners(stateful_sets)))

    # The phase counts too, because the annotation with the node's record may be missing.
    was_changed = phase > Phase.PREPARED or earlier_record is not None or name in records.touched
    has_earlier_failures = False if was_changed else _note_earlier_failures(run, state, health, replicated)

    ready_here = {workload: healthy_here[workload].replicas for workload in replicated if workload in healthy_here}
    expected = _per_node_entries(run, name, healthy_here)
    expected |= {workload: _expected_replicas(run, workload, health) for workload in ready_here}
    is_drained = bool(stage.steps_of(DrainNode))
    if is_drained:
        _note_moves(run, health, replicated)
    record = NodeRecord(
        subject=str(stage_target),
        baseline=Baseline(entries=expected),
        local=ready_here,
        custom_owners=await _custom_owners(run, state, ready_here),
        uncounted_pods=state.uncounted_pods(),
        taints=frozenset(state.taints()),
        labels=state.required_labels(),
        resources=state.required_resources(),
        reached_kubelets=await reached_kubelets(run, stage_target),
    )
    if phase < Phase.DISRUPTED:
        await record_undrained_pods(run, stage_target, state)
    # Once a pod without a controller is gone, only the baseline shows that it existed, and that a drain has taken it.
    if has_earlier_failures or (is_drained and any(workload.kind == POD for workload in replicated)):
        await baseline_store.save(run, _baseline(run))
    await save_record(run, name, earlier_record.extended(record) if earlier_record else record)


async def _pods_of(run: Run, state: NodeState, workloads: Collection[Workload]) -> Health | None:
    """Read all pods of these workloads. The node's gate has often just listed them, so a recent list is reused."""
    reads, began = run.shared_reads, run.world.clock.monotonic()
    health = await reads.pods(workloads, since=began - reads.share_seconds(workloads))
    if health is None:
        return None

    def is_outdated(workload: Workload) -> bool:
        return any(pod not in health.instances[workload] for pod in state.health.instances[workload])

    # List a workload again if the reused list disagrees with what was just read from the node.
    reused = [workload for workload in workloads if reads.listed_at(workload) < began]
    outdated = [workload for workload in reused if is_outdated(workload)]
    await reads.pods(outdated)  # only refreshes the cache that the next line reads
    return await reads.pods(workloads, since=-inf)  # the latest lists, whatever their age


async def _custom_owners(run: Run, state: NodeState, workloads: Iterable[Workload]) -> dict[Workload, CustomOwner]:
    """Read the custom resources that own any of these workloads, to recognize a scale-down later."""
    custom = [workload for workload in workloads if workload.kind not in OWNER_RESOURCES]
    api_versions = state.api_versions() if custom else {}
    owners = {}
    for workload in custom:
        read_owner = partial(run.shared_reads.other_owners.record, workload, api_versions.get(workload, ""))
        if owner := await run.api(read_owner):
            owners[workload] = owner
    return owners


def _baseline(run: Run) -> Baseline:
    return run.replicas.baseline or Baseline(entries={})


def _expected_on(run: Run, node: str) -> dict[Workload, BaselineEntry]:
    """Return the baseline's entries for the per-node workloads that were Ready on this node."""
    served, cache = _baseline(run).entries, run.state(_PerNodeCache)
    if cache.workloads is None:
        per_node = (workload for workload in served if workload.is_per_node)
        cache.workloads = [workload for workload in per_node if workload.kind not in {NODE, ENDPOINT.kind}]
    candidates = [workload for workload in (Workload(NODE, node), *cache.workloads) if workload in served]
    return {workload: served[workload] for workload in candidates if node in served[workload].nodes}


def _note_earlier_failures(run: Run, state: NodeState, health: Health, replicated: Iterable[Workload]) -> bool:
    """Remove from the baseline what has failed before the run changes this node. Returns whether anything has."""
    baseline, scope = _baseline(run), scope_of(run)
    entries: dict[Workload, BaselineEntry] = {}
    failures = []
    excuses = set()
    for workload, entry in _expected_on(run, state.name).items():
        if state.health.tally(workload).ready or workload.kind in state.health.unread:
            continue
        instances = state.health.live(workload)
        if scope.covers(workload, state.name, instances[0] if instances else None):
            continue  # the run may have caused this failure from elsewhere, for example by upgrading the control plane
        entries[workload] = replace(entry, nodes=entry.nodes - {state.name})
        if instances:
            failures.append(f"{workload} is {'true' if workload.kind == CONDITION else 'not Ready'} on {state.name}")
        elif workload.kind != DAEMON_SET:
            # It has disappeared from the node. The run's final report only finds what exists and is unhealthy, so
            # record the excuse now.
            excuses.add(unrelated_excuse(workload))
    has_per_node_failures = bool(entries)

    for workload in replicated:
        if before := baseline.entries.get(workload):
            lost = lost_replicas(workload, before, health, scope)
            entries[workload] = with_unrelated(before, lost)
            unrelated_count = entries[workload].unrelated  # replicas whose failure is not the run's fault
            has_new_failures = unrelated_count > before.unrelated
            if lost and has_new_failures and state.health.tally(workload).unready:
                failures.append(str(lost))

    for failure in failures:
        run.note(f"this failed before the run changed {state.name}, so it does not stop the run: {failure}")
    run.replicas.baseline = replace(baseline.updated(entries), excuses=baseline.excuses | excuses)
    return has_per_node_failures or bool(failures)


def _per_node_entries(run: Run, node: str, healthy: Mapping[Workload, BaselineEntry]) -> dict[Workload, BaselineEntry]:
    """Return the per-node workloads that must be Ready afterwards: those `healthy` now, and those of the baseline."""
    entries = {workload: entry for workload, entry in healthy.items() if workload.is_per_node}
    for workload, in_baseline in _expected_on(run, node).items():
        revisions = in_baseline.revisions
        if workload in entries:
            revisions |= entries[workload].revisions
        entries[workload] = BaselineEntry(nodes=frozenset({node}), revisions=revisions)
    return entries


def _expected_replicas(run: Run, workload: Workload, health: Health) -> BaselineEntry:
    """Count the replicas that must be Ready afterwards: those that are now, and those that the run is still moving."""
    baseline, tally = _baseline(run), health.tally(workload)
    in_baseline = baseline.entries.get(workload)
    in_records = (record.baseline.entries.get(workload) for record in run.state(NodeRecords).unfinished.values())
    highest_in_records = max(filter(None, in_records), key=lambda entry: entry.replicas, default=None)
    earlier_entries = [entry for entry in (in_baseline, highest_in_records) if entry]

    # A replica that those entries count, and that is missing without an excuse, was evicted from another node.
    losses = (lost_replicas(workload, entry, health, scope_of(run)) for entry in earlier_entries)
    moving = max((lost.unexcused for lost in losses if lost), default=0)

    # Expect the replicas that are Ready now. Beyond the baseline's count, expect only the stable ones, because the
    # replacement of a crash-looping pod is Ready until it crashes too.
    stable = tally.ready - baseline.possible_crash_loops(workload, tally)
    replicas_in_baseline = in_baseline.replicas if in_baseline else 0
    serving = min(tally.ready, max(replicas_in_baseline, stable))

    revisions = health.revisions_to_protect(workload).union(*(entry.revisions for entry in earlier_entries))
    newest_pod_created_at = tally.newest  # any later pod may replace one that this node's drain evicts
    return BaselineEntry(replicas=serving + moving, revisions=revisions, moved_after=newest_pod_created_at)


def _note_moves(run: Run, health: Health, workloads: Iterable[Workload]) -> None:
    """Note in the baseline that a drain moves these workloads, so that a failure of their new pods stops the run."""
    baseline = _baseline(run)
    entries = {}
    for workload in workloads:
        if entry := baseline.entries.get(workload, BaselineEntry() if workload.kind == POD else None):
            tally = health.tally(workload)
            moved_after = tally.newest if entry.moved_after is None else entry.moved_after
            # A StatefulSet may recreate an evicted pod from a revision that no pod has yet.
            unused_revisions = health.revisions_to_protect(workload) - tally.revisions
            entries[workload] = replace(entry, moved_after=moved_after, revisions=entry.revisions | unused_revisions)
    run.replicas.baseline = baseline.updated(entries)
