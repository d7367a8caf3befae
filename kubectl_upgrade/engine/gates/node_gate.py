"""A node is finished only when what it ran and offered is back. Compares the node with its record, and waits."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain

from kubectl_upgrade.engine.gates.departures import require_harmless_departure
from kubectl_upgrade.engine.gates.excused import note_excuses, report_excuse, scope_of
from kubectl_upgrade.engine.gates.kubelet_access import lost_kubelet_access
from kubectl_upgrade.engine.gates.moved_pods import MovedPods
from kubectl_upgrade.engine.gates.node_records import NodeRecords, is_changing_workers, remove_record
from kubectl_upgrade.engine.gates.recovery import Key, Recovery
from kubectl_upgrade.engine.gates.shared_reads import shared_reads
from kubectl_upgrade.engine.gates.undrained_pods import note_killed_pod
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.pods import pod_name
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.text import some_of, visible
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.wait_limit import WaitLimit
from kubectl_upgrade.model.workloads import JOB
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.workloads.excuses.scope import ignored_excuse
from kubectl_upgrade.workloads.excuses.uncounted import unread_custom_owner, unreplaced_job
from kubectl_upgrade.workloads.health import STATIC_POD, Baseline, Health, Owner, Workload
from kubectl_upgrade.workloads.node_labels import lost_labels
from kubectl_upgrade.workloads.node_record import NodeRecord, NodeState, has_finished
from kubectl_upgrade.workloads.regressions import Regression, lost_replicas, regressions, why_not_ready

# how long a rebooted node stays cordoned while other pods are pending for it; its own pods may depend on those
_AWAITED_NODE_SECONDS = 60
# a restarted kubelet reports the pods that it has rejected at its next status sync
_STATUS_SYNC_SECONDS = 10
# a wait is repeated for what has failed on the node meanwhile, but something on it may always be restarting
_WAITS = 3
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
    _synced: bool = False
    _first_compared: float = float("inf")
    moved_pods: MovedPods = field(init=False)

    async def _state(self) -> NodeState | None:
        state = await self.run.health.node(self.name, {one.kind for one in self.record.baseline.served})
        self.is_gone = state is None
        return state

    async def own(self, _: Collection[Key] | None = None) -> list[Regression]:
        """Only the node's own pods, drivers and devices."""
        return await self._without_excused(await self._own(await self._state()))

    async def everything(self, awaited: Collection[Key] | None) -> list[Regression]:
        """Also what the scheduler needs of the node, access to kubelets, and the workloads that had pods on it."""
        run, record = self.run, self.record
        if awaited is None:
            self.moved_pods = MovedPods(run, self._awaited_pods)
        state = await self._state()
        if state and not self._synced and record.uncounted_pods.keys() & _running(state):
            await run.world.clock.sleep(_STATUS_SYNC_SECONDS)
            state = await self._state()
        self._synced, self._first_compared = True, min(self._first_compared, run.world.clock.monotonic())
        found = await self._own(state)
        if state and state.is_ready:
            for pod, _ in record.killed_pods(state):
                await note_killed_pod(run, record.subject, pod_name(pod))
            killed = [one for pod, one in record.killed_pods(state) if not await run.health.is_replaced(pod)]
            labels = await lost_labels(run.world.cluster, record, state)
            found += [*record.scheduling_regressions(state), *labels, *killed]
            self.has_recovered = not any(one.is_ours for one in found)
            found += await lost_kubelet_access(run, self.name, record.reached_kubelets)
            if all(regression.workload != _API_SERVER for regression in found):
                found += await self._unready_api_server()
        moved = [
            workload
            for workload, count in record.local.items()
            if (awaited is None or (workload, "") in awaited)
            and not (state and state.health.tally(workload).ready >= count)
        ]
        removed = [
            one for one in sorted(record.owners_of_removed_pods(state)) if awaited is None or (one, "") in awaited
        ]
        return await self._without_excused(found + await self._moved(moved) + await self._not_restarted(removed))

    async def _unready_api_server(self) -> list[Regression]:
        """Its pod shows that only much later, and it may depend on another static pod, such as a KMS plugin."""
        if _API_SERVER not in self.record.baseline.served or self.name not in self.run.machines:
            return []
        host = (await probe_hosts(self.run.world.nodes, [self.run.machines[self.name]], ("apiserver",)))[self.name]
        apiserver = host if isinstance(host, Unknown) else host.apiserver
        if isinstance(apiserver, Unknown) or apiserver.ready:
            return []
        state = f"is not Ready on {self.name}"
        return [Regression(workload=_API_SERVER, node=self.name, state=state, reason=visible(apiserver.said))]

    async def _without_excused(self, found: Iterable[Regression]) -> list[Regression]:
        """Leave out what has an excuse. The last comparison of the cluster names that, if it covers the workload."""
        scope, ours = scope_of(self.run), []
        for one in found:
            excuse = ignored_excuse(one.workload) if scope.ignores(one.workload) else one.excuse
            if excuse is None:
                ours.append(one)
            elif one.workload in scope.baseline.served:
                report_excuse(self.run, excuse)
            else:
                await note_excuses(self.run, excuse)
        return ours

    async def _own(self, state: NodeState | None) -> list[Regression]:
        if state is None:
            return []
        own = Baseline(served={one: entry for one, entry in self.record.baseline.served.items() if one.is_per_node})
        health = await self.run.health.with_owners(state.health, own.served, {self.name})
        return list(regressions(own, health, scope_of(self.run, touched=None, between_nodes=True)))

    async def _moved(self, workloads: Sequence[Workload]) -> list[Regression]:
        run, before, records = self.run, self.record.baseline, self.run.state(NodeRecords)
        if await self.moved_pods.are_still_missing(workloads):
            return [one for one in self.moved_pods.losses if one.workload in workloads]
        health = await self.moved_pods.read(workloads)
        if health is None:
            return []
        served = {one: before.served[one] for one in workloads}
        health = await run.health.with_owners(health, served, read_owners=shared_reads(run).owners)
        health = replace(health, owners={**health.owners, **await self._custom_owners(workloads, health)})
        scope, others = scope_of(run), records.unfinished.keys() - records.recovering - {self.name}
        losses = (lost_replicas(one, before.served[one], health, scope, others & run.failed) for one in workloads)
        found = [one for one in losses if one and (one.excuse or self._is_awaited(one, health))]
        self.moved_pods.losses = found
        return found

    async def _custom_owners(self, workloads: Iterable[Workload], health: Health) -> dict[Workload, Owner]:
        """The desired state of the operators' workloads that lack pods."""
        found, waited = {}, self.run.world.clock.monotonic() - self._first_compared
        for workload in workloads:
            owner, before = self.record.custom_owners.get(workload), self.record.baseline.served[workload].replicas
            live = len(health.live(workload))
            if owner is None or live >= before:
                continue
            if owner.generation is not None:
                wanted = await shared_reads(self.run).other_owners.replicas_wanted(workload, owner, before)
                found[workload] = Owner(replicas=max(wanted, live))
            elif live or waited < _RECREATE_SECONDS:  # an owner that still has other pods has not been deleted
                found[workload] = Owner(replicas=before)
            else:
                report_excuse(self.run, unread_custom_owner(workload))
                await note_excuses(self.run, unread_custom_owner(workload))
        return found

    async def _not_restarted(self, owners: Sequence[Workload]) -> list[Regression]:
        """Owners of run-to-completion pods that have no running pod, although they want one.

        Their work may have ended, so only a Job can lack a pod. A pod that waits for a node is in a batch queue.
        """
        found = []
        pods = await shared_reads(self.run).unfinished_pods.fresh({one.namespace for one in owners}) if owners else {}
        for owner in owners:
            if (health := pods[owner.namespace]) is None or health.tally(owner).ready:
                continue
            live, state = health.live(owner), f"has not replaced its pod from {self.name}"
            pod = next((one for one in live if one.node), None)
            job = await shared_reads(self.run).other_owners.job_state(owner) if not live and owner.kind == JOB else ""
            if job in {"failed", "unreadable"}:
                await note_excuses(self.run, unreplaced_job(owner, is_readable=job == "failed"))
            elif pod or job == "active":
                reason = why_not_ready(owner, pod, health)
                found.append(
                    Regression(workload=owner, state=state, reason=reason, pod=pod, seconds=_JOB_BACK_OFF_SECONDS)
                )
        return found

    def _is_awaited(self, lost: Regression, health: Health) -> bool:
        """Later drains keep moving the pods of a large workload. This node only waits for those that it saw first."""
        awaited = self._awaited_pods.pop(lost.workload, None)
        if lost.lacks_pods:
            return True
        if awaited is None or not awaited <= health.tally(lost.workload).uids:
            awaited = lost.suspects
        self._awaited_pods[lost.workload] = awaited
        return bool(awaited & lost.suspects)


def _expire_samples(nodes: Iterable[_NodeComparison]) -> None:
    for node in nodes:
        node.moved_pods.expire()


def _running(state: NodeState) -> set[str]:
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
        return any(one.pod and one.pod.unschedulable for one in left) and is_changing_workers(run)

    for _ in range(_WAITS):
        consequence = f"cannot finish {some_of([node.name for node in nodes])}"
        recovery = Recovery(
            run, compare, consequence, is_delayed, meanwhile=meanwhile, expire=partial(_expire_samples, nodes)
        )
        await recovery.wait()
        if not any(one.node for one in recovery.found):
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
    first = min(limit.seconds, _AWAITED_NODE_SECONDS)
    try:
        await recovery.wait(WaitLimit(first, first))
    except StepError:
        health = await run.api(lambda: shared_reads(run).pods(record.local))
        if health and any(pod.unschedulable for one in record.local for pod in health.tally(one).unready):
            run.note(f"uncordoning {name} early, because its own pods may depend on pods that are pending until then")
            return
        await recovery.wait(replace(limit, waited=first))
