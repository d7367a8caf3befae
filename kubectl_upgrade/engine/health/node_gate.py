"""Waits after a node's steps until everything that it ran and offered is back. Only then is the node finished.

`record_node.py` has saved the node's *record* before those steps. A *regression* is something that is now worse than in
that record, and an *excuse* is a reason why it is not the run's fault. `_NodeComparison` lists the regressions, and
`Recovery` repeats that comparison until they are gone. Start reading at `require_nodes_recovered`.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain

from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.health.deleted_workers import require_harmless_departure
from kubectl_upgrade.engine.health.excuses import note_excuses, report_excuse, scope_of
from kubectl_upgrade.engine.health.kubelet_access import lost_kubelet_access
from kubectl_upgrade.engine.health.moved_pods import MovedPods
from kubectl_upgrade.engine.health.node_records import NodeRecords, is_changing_workers, remove_record
from kubectl_upgrade.engine.health.recovery import Key, Recovery
from kubectl_upgrade.engine.result.undrained_pods import note_killed_pod
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.cluster.workloads import JOB
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.workloads.excuses.scope import ignored_excuse
from kubectl_upgrade.workloads.excuses.uncounted import unread_custom_owner, unreplaced_job
from kubectl_upgrade.workloads.health import STATIC_POD, Baseline, Health, Owner, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression, lost_replicas, regressions, why_not_ready
from kubectl_upgrade.workloads.regressions.node_labels import lost_labels
from kubectl_upgrade.workloads.regressions.node_record import NodeRecord, NodeState, has_finished

# how long a rebooted node stays cordoned while other pods are pending for it; its own pods may depend on those
_EARLY_UNCORDON_SECONDS = 60
# a restarted kubelet reports the pods that it has rejected at its next status sync
_STATUS_SYNC_SECONDS = 10
# a wait is repeated for what has failed on the node meanwhile, but something on it may always be restarting
_MAX_WAITS = 3
# how long to expect a replacement from an operator whose custom resource cannot be read, and which has no other pod
_RECREATE_SECONDS = 60
# the Job controller's longest back-off before it replaces a pod
_JOB_BACK_OFF_SECONDS = 600
_API_SERVER = Workload(STATIC_POD, "kube-system/kube-apiserver")


@dataclass(slots=True)
class _NodeComparison:
    """Compares one node with its record."""

    run: Run
    name: str
    record: NodeRecord
    is_gone: bool = False
    """the last comparison found no Node"""
    has_recovered: bool = True
    """nothing was wrong with the node itself when it was last seen Ready"""
    _awaited_pods: dict[Workload, frozenset[str]] = field(default_factory=dict)
    """for each workload, the uids of the unready pods that this node waits for"""
    _has_compared: bool = False
    _first_compared_at: float = float("inf")
    moved_pods: MovedPods = field(init=False)

    async def _read_state(self) -> NodeState | None:
        recorded_kinds = {workload.kind for workload in self.record.baseline.entries}
        state = await self.run.health.node(self.name, drivers_of=recorded_kinds)
        self.is_gone = state is None
        return state

    async def own(self, _: Collection[Key] | None = None) -> list[Regression]:
        """Compare only the node's own pods, drivers and devices."""
        problems = await self._per_node_regressions(await self._read_state())
        return await self._without_excused(problems)

    async def everything(self, awaited: Collection[Key] | None) -> list[Regression]:
        """Compare the node, and the workloads that had pods on it. `awaited` is None in a wait's first comparison."""
        run, record = self.run, self.record
        if awaited is None:
            self.moved_pods = MovedPods(run, self._awaited_pods)
        state = await self._read_state()
        # Pods of Jobs and the like that stayed on the node may still look alive although the kubelet has rejected them.
        if state and not self._has_compared and record.uncounted_pods.keys() & _unfinished_uids(state):
            await run.world.clock.sleep(_STATUS_SYNC_SECONDS)
            state = await self._read_state()
        self._has_compared = True
        self._first_compared_at = min(self._first_compared_at, run.world.clock.monotonic())

        problems = await self._per_node_regressions(state)
        if state and state.is_ready:
            problems += await self._ready_node_regressions(state)
            self.has_recovered = not any(problem.is_ours for problem in problems)
            problems += await lost_kubelet_access(run, self.name, record.reached_kubelets)
            if all(problem.workload != _API_SERVER for problem in problems):
                problems += await self._unready_api_server()

        def is_compared(workload: Workload) -> bool:
            return awaited is None or (workload, "") in awaited  # a replicated workload's key has no node

        moved = [workload for workload in record.local if is_compared(workload)]
        if state:  # a workload that has as many Ready pods on the node as before has not moved
            moved = [workload for workload in moved if state.health.tally(workload).ready < record.local[workload]]
        job_owners = [owner for owner in sorted(record.owners_of_removed_pods(state)) if is_compared(owner)]
        problems += await self._missing_replicas(moved)
        problems += await self._not_restarted(job_owners)
        return await self._without_excused(problems)

    async def _ready_node_regressions(self, state: NodeState) -> list[Regression]:
        """Find new taints, lost capacity and labels, and pods that the kubelet has killed and nothing has replaced."""
        run, record = self.run, self.record
        for pod, _ in record.killed_pods(state):
            await note_killed_pod(run, record.subject, namespaced_name(pod))
        unreplaced = [loss for pod, loss in record.killed_pods(state) if not await run.health.is_replaced(pod)]
        labels = await lost_labels(run.world.cluster, record, state)
        return [*record.scheduling_regressions(state), *labels, *unreplaced]

    async def _unready_api_server(self) -> list[Regression]:
        """Ask a control plane node whether its API server is ready, because the pod's status shows that much later."""
        if _API_SERVER not in self.record.baseline.entries or self.name not in self.run.machines:
            return []
        apiserver = (await probe_host(self.run.world.nodes, self.run.machines[self.name], "apiserver")).apiserver
        if isinstance(apiserver, Unknown) or apiserver.ready:
            return []
        state = f"is not Ready on {self.name}"
        return [Regression(workload=_API_SERVER, node=self.name, state=state, reason=visible(apiserver.said))]

    async def _without_excused(self, problems: Iterable[Regression]) -> list[Regression]:
        """Return the regressions that have no excuse, and report the excuses of the others."""
        scope = scope_of(self.run)
        unexcused = []
        for problem in problems:
            excuse = ignored_excuse(problem.workload) if scope.ignores(problem.workload) else problem.excuse
            if excuse is None:
                unexcused.append(problem)
            elif problem.workload in scope.baseline.entries:
                # The comparison of the cluster at the end of the run finds this excuse again, so it need not be saved.
                report_excuse(self.run, excuse)
            else:
                await note_excuses(self.run, excuse)
        return unexcused

    async def _per_node_regressions(self, state: NodeState | None) -> list[Regression]:
        """Compare what belongs to this node, such as its DaemonSet pods, static pods, drivers and devices."""
        if state is None:
            return []
        per_node = {workload: entry for workload, entry in self.record.baseline.entries.items() if workload.is_per_node}
        health = await self.run.health.with_owners(state.health, per_node, {self.name})
        scope = scope_of(self.run, touched=None, between_nodes=True)
        return list(regressions(Baseline(entries=per_node), health, scope))

    async def _missing_replicas(self, workloads: Sequence[Workload]) -> list[Regression]:
        """Find the workloads whose pods have left this node and are not yet Ready elsewhere."""
        run = self.run
        if await self.moved_pods.are_still_missing(workloads):  # cheaper than listing all their pods again
            return [lost for lost in self.moved_pods.losses if lost.workload in workloads]
        health = await self.moved_pods.read(workloads)
        if health is None:
            return []
        recorded = {workload: self.record.baseline.entries[workload] for workload in workloads}
        health = await run.health.with_owners(health, recorded, read_owners=run.shared_reads.owners)
        custom_owners = await self._custom_owners(workloads, health)
        health = replace(health, owners={**health.owners, **custom_owners})
        if run.health.readiness:
            await run.health.readiness.see_owners(custom_owners)

        # This node does not wait for pods on another node whose steps have failed.
        records, scope = run.state(NodeRecords), scope_of(run)
        others_in_progress = records.unfinished.keys() - records.recovering - {self.name}
        failed_nodes = others_in_progress & run.failed
        losses = []
        for workload in workloads:
            lost = lost_replicas(workload, recorded[workload], health, scope, left_out=failed_nodes)
            if lost and (lost.excuse or self._is_awaited(lost, health)):
                losses.append(lost)
        self.moved_pods.losses = losses
        return losses

    async def _custom_owners(self, workloads: Iterable[Workload], health: Health) -> dict[Workload, Owner]:
        """Find out how many replicas are wanted of the workloads that belong to a custom resource and lack pods."""
        waited = self.run.world.clock.monotonic() - self._first_compared_at
        owners = {}
        for workload in workloads:
            owner = self.record.custom_owners.get(workload)
            pods_before = self.record.baseline.entries[workload].replicas
            pods_now = len(health.live(workload))
            if owner is None or pods_now >= pods_before:
                continue
            if owner.generation is not None:  # the custom resource is readable
                wanted = await self.run.shared_reads.other_owners.replicas_wanted(workload, owner, pods_before)
                owners[workload] = Owner(replicas=max(wanted, pods_now))
            elif pods_now or waited < _RECREATE_SECONDS:  # an owner that still has other pods has not been deleted
                owners[workload] = Owner(replicas=pods_before)
            else:
                report_excuse(self.run, unread_custom_owner(workload))
                await note_excuses(self.run, unread_custom_owner(workload))
        return owners

    async def _not_restarted(self, owners: Sequence[Workload]) -> list[Regression]:
        """Find the owners of run-to-completion pods, such as Jobs, that want a running pod and have none."""
        if not owners:
            return []
        reads = self.run.shared_reads
        by_namespace = await reads.unfinished_pods.fresh({owner.namespace for owner in owners})
        state = f"has not replaced its pod from {self.name}"
        problems = []
        for owner in owners:
            health = by_namespace[owner.namespace]
            if health is None or health.tally(owner).ready:
                continue
            pods = health.live(owner)
            # A pod that has no node yet is waiting in a batch queue, which is not a regression.
            pod = next((pod for pod in pods if pod.node), None)
            # An owner without pods may have finished its work. Only a Job tells us whether it has.
            job_state = await reads.other_owners.job_state(owner) if not pods and owner.kind == JOB else ""
            if job_state in {"failed", "unreadable"}:
                await note_excuses(self.run, unreplaced_job(owner, is_readable=job_state == "failed"))
            elif pod or job_state == "active":
                reason = why_not_ready(owner, pod, health)
                problems.append(
                    Regression(workload=owner, state=state, reason=reason, replica=pod, seconds=_JOB_BACK_OFF_SECONDS)
                )
        return problems

    def _is_awaited(self, lost: Regression, health: Health) -> bool:
        """Whether this node must still wait for the workload. It also remembers for which of its pods."""
        awaited = self._awaited_pods.pop(lost.workload, None)
        if lost.lacks_pods:
            return True
        if awaited is None or not awaited <= health.tally(lost.workload).uids:
            # Later drains keep moving a large workload's pods, so only wait for those that are unready right now.
            awaited = lost.suspects
        self._awaited_pods[lost.workload] = awaited
        return bool(awaited & lost.suspects)


def _expire_samples(nodes: Iterable[_NodeComparison]) -> None:
    """Make the next comparison list all moved pods, instead of polling a sample of them."""
    for node in nodes:
        node.moved_pods.expire()


def _unfinished_uids(state: NodeState) -> set[str]:
    return {pod["metadata"]["uid"] for pod in state.pods if not has_finished(pod)}


async def require_node_recovered(run: Run, stage_target: StageTarget, meanwhile: Callable[[], Awaitable[None]]) -> None:
    """Wait for the target's node, if it was recorded for this stage."""
    record = run.state(NodeRecords).unfinished.get(stage_target.target.name)
    if record and record.subject == str(stage_target):
        await require_nodes_recovered(run, [stage_target.target.name], meanwhile)


async def require_nodes_recovered(
    run: Run, names: Iterable[str], meanwhile: Callable[[], Awaitable[None]] | None = None
) -> None:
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
        has_unschedulable_pod = any(problem.replica and problem.replica.unschedulable for problem in left)
        return has_unschedulable_pod and is_changing_workers(run)

    for _ in range(_MAX_WAITS):
        consequence = f"cannot finish {some_of([node.name for node in nodes])}"
        recovery = Recovery(
            run, compare, consequence, is_delayed, meanwhile=meanwhile, expire=partial(_expire_samples, nodes)
        )
        await recovery.wait()
        # A wait ignores regressions that appear after its start. If one is on these nodes, wait again.
        if not any(problem.node for problem in recovery.latest):
            break
    for node in nodes:
        await remove_record(run, node.name)
    for node in nodes:
        if node.is_gone:
            await require_harmless_departure(run, node.name, replaced=False, has_recovered=node.has_recovered)


async def require_health_after_boot(call: StepCall[WaitMachine]) -> None:
    """Wait until a rebooted node's DaemonSet pods, static pods, drivers and devices have recovered."""
    run, name, limit = call.run, call.node.name, call.step.limit()
    record = run.state(NodeRecords).unfinished.get(name)
    if record is None:
        return
    recovery = Recovery(
        run, _NodeComparison(run, name, record).own, f"{name} has not recovered from its reboot", node=name
    )
    first_wait = min(limit.seconds, _EARLY_UNCORDON_SECONDS)
    try:
        await recovery.wait(WaitLimit(seconds=first_wait, cap_seconds=first_wait))
    except StepError:
        health = await run.api(lambda: run.shared_reads.pods(record.local))
        if health and any(pod.unschedulable for workload in record.local for pod in health.tally(workload).unready):
            run.note(f"uncordoning {name} early, because its own pods may depend on pods that are pending until then")
            return
        await recovery.wait(replace(limit, waited=first_wait))
