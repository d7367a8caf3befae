"""A node is finished only when what it ran and offered is back. Records that before a change, and waits afterwards."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

from kubectl_upgrade.engine.gates import baseline_store
from kubectl_upgrade.engine.gates.node_records import NodeRecords, remove_record, save_record
from kubectl_upgrade.engine.gates.recovery import Key, Recovery, accepted
from kubectl_upgrade.engine.on_nodes.step_call import StepCall
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.run_state.shared_list import SharedList
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Worker
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.workloads.health import ENDPOINT, NODE, STATEFUL_SET, Baseline, BaselineEntry, Health, Workload
from kubectl_upgrade.workloads.node_record import NodeRecord, NodeState, has_finished
from kubectl_upgrade.workloads.regressions import Regression, Scope, lost_replicas, regressions

# how long a rebooted node stays cordoned while other pods are pending for it; its own pods may depend on those
_AWAITED_NODE_SECONDS = 60
# a restarted kubelet reports the pods that it has rejected at its next status sync
_STATUS_SYNC_SECONDS = 10


@dataclass(slots=True)
class _Reads:
    """What the nodes in progress share, so that their number does not multiply the load on the API server."""

    namespaces: Counter[str] = field(default_factory=Counter)
    pods: SharedList[Health | None] | None = None
    on_every_node: list[Workload] | None = None
    """the DaemonSets, static pods, drivers and devices of the baseline"""


async def _pods_of(run: Run, workloads: Iterable[Workload]) -> Health | None:
    """The pods in the namespaces of these workloads. None if there are none to read, or RBAC forbids it."""
    reads, names = run.state(_Reads), Counter({workload.namespace for workload in workloads})
    if not names:
        return None
    reads.pods = reads.pods or SharedList(run.world.clock, lambda: run.health.namespaces(list(reads.namespaces)))
    reads.namespaces += names
    try:
        return await reads.pods.fresh()
    finally:
        reads.namespaces -= names


async def record_node(run: Run, stage_target: StageTarget, *, begun: bool) -> None:
    """Record what the node runs and offers. `begun` means that an earlier apply has started the target."""
    name, stage, records = stage_target.target.name, stage_target.stage, run.state(NodeRecords)
    if stage.is_harmless or not isinstance(stage_target.target, ControlPlane | Worker):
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
    here = Baseline.of(state.health, now).served
    replicated = [workload for workload in state.health.instances if not workload.is_per_node]
    health = await run.api(lambda: _pods_of(run, replicated)) or Health(instances={})
    stateful_sets = [workload for workload in replicated if workload.kind == STATEFUL_SET]
    health = replace(health, owners=await run.api(lambda: run.health.owners(stateful_sets)))

    # a run of an earlier release has changed the node without a record
    changed = begun and (not stage.prepare_ahead or run.history.had_turn(stage_target) or run.fence.epoch > 1)
    untouched = not (changed or earlier or name in records.touched)
    has_failures = untouched and _note_earlier_failures(run, state, health, replicated)
    local = {workload: here[workload].replicas for workload in replicated if workload in here}
    served = _own_workloads(run, name, here) | {one: _owed(run, one, health, now) for one in local}
    if stage.steps_of(DrainNode):
        _note_moves(run, health, replicated)
    record = NodeRecord(
        subject=str(stage_target),
        baseline=Baseline(served=served),
        local=local,
        uncounted_pods=state.uncounted_pods(),
        obstacles=frozenset(state.obstacles()),
        labels=state.required_labels(),
    )
    if has_failures:
        await baseline_store.save(run, _baseline(run))
    await save_record(run, name, earlier.extended(record) if earlier else record)


def _baseline(run: Run) -> Baseline:
    return run.replicas.baseline or Baseline(served={})


def _expected_on(run: Run, node: str) -> dict[Workload, BaselineEntry]:
    """The baseline's entries for what belongs to this node."""
    served, reads = _baseline(run).served, run.state(_Reads)
    if reads.on_every_node is None:
        reads.on_every_node = [one for one in served if one.is_per_node and one.kind not in {NODE, ENDPOINT.kind}]
    workloads = (Workload(NODE, node), *reads.on_every_node)
    return {one: served[one] for one in workloads if one in served and node in served[one].nodes}


def _note_earlier_failures(run: Run, state: NodeState, health: Health, replicated: Iterable[Workload]) -> bool:
    """Take what has already failed on an untouched node out of the baseline. Returns whether there is any."""
    baseline, scope = _baseline(run), Scope(touched=run.state(NodeRecords).touched)
    entries = {
        workload: replace(entry, nodes=entry.nodes - {state.name})
        for workload, entry in _expected_on(run, state.name).items()
        if not state.health.tally(workload).ready
        and workload.kind not in state.health.unread
        and not scope.covers(workload, state.name)
    }
    failed = [f"{workload} is not Ready on {state.name}" for workload in entries if state.health.live(workload)]
    has_failures = bool(entries)
    for workload in replicated:
        if entry := baseline.served.get(workload):
            lost = lost_replicas(workload, entry, health, scope)
            entries[workload] = replace(entry, unrelated=lost.unrelated if lost else 0)
            if lost and lost.unrelated > entry.unrelated and state.health.tally(workload).unready:
                failed.append(str(lost))
    for line in failed:
        run.note(f"this failed before the run changed {state.name}, so it does not stop the run: {line}")
    run.replicas.baseline = baseline.updated(entries)
    return has_failures or bool(failed)


def _own_workloads(run: Run, node: str, here: Mapping[Workload, BaselineEntry]) -> dict[Workload, BaselineEntry]:
    """What belongs to the node and is Ready now, or was when the run first changed the node."""
    found = {workload: entry for workload, entry in here.items() if workload.is_per_node}
    for workload, entry in _expected_on(run, node).items():
        revisions = found[workload].revisions if workload in found else entry.revisions
        found[workload] = BaselineEntry(nodes=frozenset({node}), revisions=revisions)
    return found


def _owed(run: Run, workload: Workload, health: Health, now: float) -> BaselineEntry:
    """The replicas that must be Ready after the node: those that are now, and those that the run is still moving."""
    records, baseline, tally = run.state(NodeRecords), _baseline(run), health.tally(workload)
    others = (record.baseline.served.get(workload) for record in records.unfinished.values())
    earlier = (baseline.served.get(workload), max(filter(None, others), key=lambda one: one.replicas, default=None))
    losses = (
        lost_replicas(workload, entry, health, Scope(touched=records.touched))
        for entry in earlier
        if entry and tally.revisions <= entry.revisions and not baseline.is_redeployed(workload, health)
    )
    moving = max((lost.missing - lost.unrelated for lost in losses if lost), default=0)
    owner = health.owners.get(workload)
    return BaselineEntry(
        replicas=tally.ready - sum(not one.is_stable(now) for one in tally.crashed) + moving,
        revisions=tally.revisions | ({owner.update_revision} if owner and owner.update_revision else set()),
        moved_after=tally.newest,
    )


def _note_moves(run: Run, health: Health, workloads: Iterable[Workload]) -> None:
    """From now on, the run answers for the new pods of these workloads."""
    baseline = _baseline(run)
    entries = {one: entry for one in workloads if (entry := baseline.served.get(one)) and entry.moved_after is None}
    run.replicas.baseline = baseline.updated(
        {one: replace(entry, moved_after=health.tally(one).newest) for one, entry in entries.items()}
    )


@dataclass(slots=True)
class _NodeComparison:
    """Compares one node with its record."""

    run: Run
    name: str
    record: NodeRecord
    _awaited_pods: dict[Workload, frozenset[str]] = field(default_factory=dict)
    _synced: bool = False

    async def own(self, _: Collection[Key] | None = None) -> list[Regression]:
        """Only the node's own pods, drivers and devices."""
        return await self._own(await self.run.health.node(self.name))

    async def everything(self, awaited: Collection[Key] | None) -> list[Regression]:
        """Also what the scheduler needs of the node, and the workloads that had pods on it."""
        run, record = self.run, self.record
        state = await run.health.node(self.name)
        if state and not self._synced and record.uncounted_pods & _running(state):
            await run.world.clock.sleep(_STATUS_SYNC_SECONDS)
            state = await run.health.node(self.name)
        self._synced = True
        found = await self._own(state)
        if state and state.is_ready:
            killed = [one for pod, one in record.killed_pods(state) if not await run.health.is_replaced(pod)]
            others = (*record.scheduling_regressions(state), *killed)
            found += [one for one in others if not run.replicas.is_ignored(one.workload.name)]
        moved = [
            workload
            for workload, count in record.local.items()
            if (awaited is None or (workload, "") in awaited)
            and not (state and state.health.tally(workload).ready >= count)
        ]
        return found + await self._moved(moved)

    async def _own(self, state: NodeState | None) -> list[Regression]:
        if state is None:
            return []
        own = Baseline(served={one: entry for one, entry in self.record.baseline.served.items() if one.is_per_node})
        health = await self.run.health.with_owners(state.health, own.served, {self.name})
        found = regressions(own, health, Scope(between_nodes=True))
        return [one for one in found if not accepted(self.run, one.workload, own, health)]

    async def _moved(self, workloads: Sequence[Workload]) -> list[Regression]:
        run, before, records = self.run, self.record.baseline, self.run.state(NodeRecords)
        health = await _pods_of(run, workloads)
        if health is None:
            return []
        health = await run.health.with_owners(health, {one: before.served[one] for one in workloads})
        scope, others = Scope(touched=records.touched), records.unfinished.keys() - records.recovering - {self.name}
        losses = (lost_replicas(one, before.served[one], health, scope, others & run.failed) for one in workloads)
        ours = [one for one in losses if one and one.is_ours and self._is_awaited(one, health)]
        return [one for one in ours if not accepted(run, one.workload, before, health)]

    def _is_awaited(self, lost: Regression, health: Health) -> bool:
        """Later drains keep moving the pods of a large workload. This node only waits for those that it saw first."""
        awaited = self._awaited_pods.pop(lost.workload, None)
        if lost.lacks_pods:
            return True
        if awaited is None or not awaited <= health.tally(lost.workload).uids:
            awaited = lost.suspects
        self._awaited_pods[lost.workload] = awaited
        return bool(awaited & lost.suspects)


def _running(state: NodeState) -> set[str]:
    return {pod["metadata"]["uid"] for pod in state.pods if not has_finished(pod)}


async def require_node_recovered(run: Run, stage_target: StageTarget) -> None:
    """Wait for the target's node, if it was recorded for this stage."""
    record = run.state(NodeRecords).unfinished.get(stage_target.target.name)
    if record and record.subject == str(stage_target):
        await require_nodes_recovered(run, [stage_target.target.name])


async def require_nodes_recovered(run: Run, names: Iterable[str]) -> None:
    """Wait until what these nodes ran and offered is back. After a StepError, they stay unfinished."""
    records = run.state(NodeRecords)
    nodes = [_NodeComparison(run, name, records.unfinished[name]) for name in names]
    if not nodes:
        return
    records.recovering.update(node.name for node in nodes)
    records.touched.update(node.name for node in nodes)

    async def compare(awaited: Collection[Key] | None) -> list[Regression]:
        return list(chain.from_iterable([await node.everything(awaited) for node in nodes]))

    def is_delayed(left: Sequence[Regression]) -> bool:
        return any(one.pod and one.pod.unschedulable for one in left) and is_changing_workers(run)

    await Recovery(run, compare, f"cannot finish {some_of([node.name for node in nodes])}", is_delayed).wait()
    for node in nodes:
        await remove_record(run, node.name)


def is_changing_workers(run: Run) -> bool:
    """Whether the steps of some worker are in progress."""
    return not run.working_on <= run.state(NodeRecords).recovering


async def require_health_after_boot(call: StepCall[WaitMachine]) -> None:
    """Wait until a rebooted node's DaemonSet pods, static pods, drivers and devices have recovered."""
    run, name, limit_seconds = call.run, call.node.name, call.step.timeout_seconds
    record = run.state(NodeRecords).unfinished.get(name)
    if record is None:
        return
    recovery = Recovery(run, _NodeComparison(run, name, record).own, f"{name} has not recovered from its reboot")
    try:
        await recovery.wait(min(limit_seconds, _AWAITED_NODE_SECONDS))
    except StepError:
        health = await run.api(lambda: _pods_of(run, record.local))
        if health and any(pod.unschedulable for one in record.local for pod in health.tally(one).unready):
            run.note(f"uncordoning {name} early, because its own pods may depend on pods that are pending until then")
            return
        await recovery.wait(max(limit_seconds - _AWAITED_NODE_SECONDS, 0))
