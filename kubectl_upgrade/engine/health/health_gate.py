"""Compares the whole cluster with the baseline: before control planes and batches of workers, and before every exit.

The *baseline* says how healthy each workload was before the run. A *regression* (`loss` in the code) is a workload that
is less healthy now. It stops the run unless it has an *excuse*, which is evidence that the run has not caused it. The
`require_*` functions are the entry points, and `_Comparison` does their work.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from math import inf

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.health.deleted_workers import require_no_lost_workers
from kubectl_upgrade.engine.health.excuses import note_excuses, note_failures, report_excuse, scope_of
from kubectl_upgrade.engine.health.final_observation import LONGEST_OBSERVATION_SECONDS, wait_for_effects
from kubectl_upgrade.engine.health.heartbeats import wait_for_heartbeats
from kubectl_upgrade.engine.health.leaving_workers import watch_health
from kubectl_upgrade.engine.health.node_gate import require_nodes_recovered
from kubectl_upgrade.engine.health.node_records import NodeRecords, is_changing_workers, load_records
from kubectl_upgrade.engine.health.recovery import Key, Recovery
from kubectl_upgrade.engine.result.compare import record_comparison, snapshot_before
from kubectl_upgrade.engine.result.downtime import follow_readiness
from kubectl_upgrade.engine.result.undrained_pods import compare_undrained_pods
from kubectl_upgrade.engine.resume.evidence import prepared_among
from kubectl_upgrade.engine.run_state.published_progress import publish_progress
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.targets import Managed, Target, Worker
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.workloads.excuses.scope import SETTLE_SECONDS, Scope
from kubectl_upgrade.workloads.excuses.uncounted import NO_BASELINE, evicted_pods, scaled_down
from kubectl_upgrade.workloads.health import DAEMON_SET, NODE, STATEFUL_SET, Baseline, Health, Workload
from kubectl_upgrade.workloads.regressions.coincidences import after_one_disruption
from kubectl_upgrade.workloads.regressions.compare import Regression, is_widespread, regressions, with_unrelated

# on a busy cluster some pod is always restarting, so the last comparison cannot be repeated until it is clean
_LAST_ROUNDS = 5
# a single good result may come from an API server with a stale cache
_CLEAN_ROUNDS = 2
# the additional comparisons of upgraded nodes list all pods, so they pause this long, and take a twentieth of the time
_SHORTEST_PAUSE, _PAUSE_FACTOR = 60, 20
# up to this many DaemonSet pods are confirmed on their nodes, instead of listing the cluster again
_FEW_PODS = 10


@dataclass(slots=True)
class HealthGate:
    """What the health gate remembers during one apply."""

    baseline_is_fresh: bool = False
    """this apply has taken the health baseline, and has started no target since"""
    may_stop: bool = False
    """the comparison before a stop has passed, and no target has started since"""
    rested_at: float = 0
    """from when the cluster may be listed again for an additional comparison, by the monotonic clock"""
    observe_at: float = 0
    """the earliest time for the next `observe_health`, which does not postpone `rested_at`"""


def note_target_starts(run: Run) -> None:
    """From now on the cluster may differ from what was just recorded or compared."""
    gate = run.state(HealthGate)
    gate.baseline_is_fresh = gate.may_stop = False


async def ensure_baseline(run: Run) -> Baseline:
    """The run's baseline. It is recorded now, unless an earlier apply of this run recorded one and changed nodes."""
    if run.replicas.baseline is not None:
        return run.replicas.baseline
    history = run.history
    # an earlier apply may have stopped before its first change, days ago
    untouched = history.is_complete and not history.changed_nodes(run.plan)
    baseline = None if untouched else await baseline_store.load(run)
    await follow_readiness(run, baseline)
    if not untouched:
        await load_records(run)
    if baseline is None:
        health = await run.api(run.health.cluster)
        baseline = Baseline.of(health, run.world.clock.now().timestamp())
        revised = [workload for workload in baseline.entries if workload.kind in {STATEFUL_SET, DAEMON_SET}]
        baseline = baseline.with_generations(await run.api(lambda: run.health.owners(revised)))
        baseline = replace(baseline, cordoned=health.cordoned_by_others)
        run.replicas.observe(health)
        if history.changed_nodes(run.plan):
            baseline = replace(baseline, excuses=baseline.excuses | {NO_BASELINE})
            run.note(
                "this run has no health baseline yet, so the health gate cannot detect regressions that it has "
                "already caused"
            )
        else:
            baseline = replace(baseline, before=await snapshot_before(run))
            run.state(HealthGate).baseline_is_fresh = True
        count = sum(workload.runs_pods for workload in baseline.healthy)
        run.note(f"health baseline: {several(count, 'workload')} with Ready pods")
    for workload, entry in baseline.entries.items():
        run.health.static_pods.expect(workload, entry.nodes)
    for name in sorted(run.ignored_workloads):
        if not any(is_named(workload.name, {name}) for workload in baseline.entries):
            run.note(
                f"--ignore-workload {name}: the health baseline has no workload of this name, "
                "so it only applies if the run finds one on a node"
            )
    run.replicas.baseline = replace(baseline, ignored=baseline.ignored | run.ignored_workloads)
    await baseline_store.save(run, run.replicas.baseline)
    return run.replicas.baseline


async def require_health_before(run: Run, target: Target) -> None:
    """Before a node starts, wait until the workloads are as healthy as in the baseline. Raises StepError on timeout."""
    if not run.state(HealthGate).baseline_is_fresh:
        comparison = _Comparison(run, between_nodes=True, workers_may_be_down=isinstance(target, Worker))
        await comparison.wait("not starting the next node")
        # an earlier apply may have got this far, and then ended before it changed a worker
        stage = _unsettled_stage(run) if run.state(NodeRecords).unfinished else _last_wide_change(run)
        if isinstance(target, Worker) and stage:
            settled_at = run.world.clock.now().timestamp() + SETTLE_SECONDS
            run.replicas.baseline = replace(await ensure_baseline(run), settled_after=stage, settled_at=settled_at)
            await baseline_store.save(run, run.replicas.baseline)


async def require_healthy_nodes(run: Run) -> None:
    """Wait until the nodes' own pods, drivers, devices and conditions are healthy, unless they were just compared."""
    if run.world.clock.monotonic() >= run.state(HealthGate).rested_at:
        comparison = _Comparison(run, between_nodes=True, workers_may_be_down=True, only_nodes=True)
        await comparison.wait("not starting the next node")


async def observe_health(run: Run) -> None:
    """During a long wait, learn which failures the run answers for. This stops nothing.

    Only a failed pod shows when and where its failure began, and somebody may replace it before the next comparison.
    """
    gate, now = run.state(HealthGate), run.world.clock.monotonic()
    if now < max(gate.rested_at, gate.observe_at):
        return
    gate.observe_at = inf  # other workers are waiting, too
    began = run.world.clock.now().timestamp()
    comparison = _Comparison(run, between_nodes=True, workers_may_be_down=True, only_observes=True, began=began)
    try:
        with suppress(AccessError):
            regressed = await comparison.regressions()
            await note_failures(run, (loss for loss in regressed if loss.is_crash_looping))
    finally:
        gate.observe_at = _rested_at(run, now)


async def require_health_at_stop(run: Run, *, again: bool = False) -> None:
    """Wait until the workloads are as healthy as in the baseline, before a planned stop or after a soak period.

    This is skipped if no node is done yet, and also if it has passed since the last target started, unless `again`.
    """
    gate = run.state(HealthGate)
    if run.history.nodes_done(run.plan) and (again or not gate.may_stop):
        for _ in range(_LAST_ROUNDS):  # for what fails during a wait
            if not await _Comparison(run, between_nodes=True).wait("the run has left the cluster less healthy"):
                break
        gate.may_stop = True


async def require_health_at_end(run: Run) -> None:
    """Wait until the last change can have shown its effects and the workloads are healthy, and record the result."""
    clean, deadline = 0, run.world.clock.monotonic() + LONGEST_OBSERVATION_SECONDS
    await publish_progress(run, "comparing the workloads with their state before the run")
    await wait_for_effects(run)
    silent = await wait_for_heartbeats(run)
    for _ in range(_LAST_ROUNDS):
        comparison = _Comparison(run)
        regressed = await comparison.wait("all steps are done")
        clean = 0 if regressed else clean + 1
        if clean == _CLEAN_ROUNDS:
            break
    baseline = await ensure_baseline(run)
    excuses = {*baseline.excuses, *comparison.excuses, *evicted_pods(baseline, comparison.health)}
    excuses.update(scaled_down(baseline, comparison.health))
    await record_comparison(run, baseline, excuses, deadline, silent)


def _rested_at(run: Run, began: float) -> float:
    """When all pods may be listed again, after a comparison that began at this time of the monotonic clock."""
    return began + max(_SHORTEST_PAUSE, _PAUSE_FACTOR * (run.world.clock.monotonic() - began))


def _with_additions(run: Run, baseline: Baseline, health: Health) -> Baseline:
    """Return the baseline extended by what has become healthy since the last comparison, so that it is guarded too."""
    improved = baseline.with_improvements(health)
    if _has_replaced_machines(run):
        return improved.with_new_nodes(health)
    return improved


def _has_replaced_machines(run: Run) -> bool:
    """Whether new Nodes may be the run's own work."""
    names = {Managed.of(entry).name for entry in run.plan.managed}
    return bool(names and names & run.history.changed_nodes(run.plan))


def _unsettled_stage(run: Run) -> str | None:
    """Like `_last_wide_change`, but None as soon as the first worker has passed its gate."""
    name = _last_wide_change(run)
    if name and run.replicas.baseline and run.replicas.baseline.settled_after == name:
        return None
    return name


def _last_wide_change(run: Run) -> str | None:
    """Return the run's last disruptive stage as `hop/stage`, if it could affect any workload in the cluster.

    Returns "" before the first such stage, and None once a worker has finished, because a worker affects only its own
    pods.
    """
    stages = [
        (str(hop.id_of(stage)), stage) for hop in run.plan.hops for stage in hop.stages if not stage.is_non_disruptive
    ]
    done = [(name, stage) for name, stage in stages if run.history.done_in[name] and not stage.follows_hop]
    if not done:
        return ""
    name, stage = done[-1]
    return None if stage.works_on_pool else name


@dataclass(slots=True)
class _Comparison:
    """One comparison of the whole cluster with the baseline."""

    run: Run
    between_nodes: bool = False
    """the run is not finished, so the nodes that are in progress, and their moved pods, are left out"""
    workers_may_be_down: bool = False
    """a worker that is NotReady is not a regression in this comparison"""
    only_nodes: bool = False
    """report only what belongs to a node, such as DaemonSet pods and drivers"""
    only_observes: bool = False
    """add nothing to the baseline: frequent samples would catch broken pods that are Ready until their first crash"""
    began: float = 0
    """in seconds since 1970"""
    health: Health = field(default_factory=lambda: Health(instances={}))
    excuses: set[Excuse] = field(default_factory=set)
    """for the regressions in `health` that do not stop the run"""
    _moving_at_request: set[Workload] = field(default_factory=set)
    """a node may finish during a long list, which then still shows its moved pods starting"""
    _is_first_round: bool = True

    async def wait(self, consequence: str) -> Sequence[Regression]:
        """Wait for the nodes that an earlier apply left unfinished, then for the cluster. Raises StepError on timeout.

        `consequence` begins that error's message. Returns the regressions that have appeared during the wait.
        """
        run = self.run
        self.began = run.world.clock.now().timestamp()
        await ensure_baseline(run)
        await require_nodes_recovered(run, sorted(run.state(NodeRecords).inherited))
        recovery = Recovery(run, self._compare, consequence, lambda _: is_changing_workers(run), expire=self._end_round)
        await recovery.wait()
        await require_no_lost_workers(run, self.health, self._scope(self.health))
        # this also stores which workloads the run has moved since the last comparison
        baseline = await ensure_baseline(run)
        if baseline_store.encode_baseline(baseline) != run.history.baseline:
            await baseline_store.save(run, baseline)
        await baseline_store.share_outages(run)
        return recovery.latest

    def _scope(self, health: Health) -> Scope:
        run, records = self.run, self.run.state(NodeRecords)
        in_progress = health.cordoned | run.working_on | run.failed if self.between_nodes else frozenset()
        workers = (node.name for pool in run.plan.pools for node in pool.nodes if self.workers_may_be_down)
        changed = records.touched if self.between_nodes else records.touched | records.unfinished.keys()
        recorded = {name: record.subject for name, record in records.unfinished.items()}
        return scope_of(
            run,
            touched=changed if _unsettled_stage(run) is None else None,
            now=self.began,
            only_prepared=prepared_among(run, health.in_process, recorded),
            in_progress=in_progress,
            moving=_moved_from(run, in_progress) | self._moving_at_request,
            may_be_down=frozenset(workers),
            between_nodes=self.between_nodes,
        )

    def _end_round(self) -> None:
        self._is_first_round = False

    async def _compare(self, awaited: Collection[Key] | None) -> list[Regression]:
        is_short_wait_between_workers = self.workers_may_be_down and self._is_first_round
        if awaited and is_short_wait_between_workers and await _are_ready_daemon_pods(self.run, awaited):
            return []
        began = self.run.world.clock.monotonic()
        regressed = await self.regressions()
        self.run.state(HealthGate).rested_at = _rested_at(self.run, began)
        return regressed

    async def regressions(self) -> list[Regression]:
        """Read the cluster once, update the baseline, and return the regressions that have no excuse."""
        run, requested_at = self.run, self.run.world.clock.monotonic()
        if self.between_nodes:
            self._moving_at_request = _moved_from(run, run.working_on)
        done = run.history.undrained.keys() & run.history.targets_done
        health = self.health = await run.health.cluster(await ensure_baseline(run))
        await compare_undrained_pods(run, health, done)
        run.shared_reads.remember(health, requested_at)
        run.replicas.observe(health)
        watch_health(run, health)
        before = await ensure_baseline(run)
        baseline = before if self.only_observes else _with_additions(run, before, health)
        run.replicas.baseline = baseline
        scope = self._scope(health)
        regressed = _without_coincidences(run, list(regressions(baseline, health, scope)), health, scope)
        unrelated = _unrelated(regressed, scope)
        widespread = unrelated if is_widespread(unrelated, baseline) else []
        self.excuses = {loss.excuse for loss in regressed if loss.excuse} - {loss.excuse for loss in widespread}
        for excuse in sorted(self.excuses):
            report_excuse(run, excuse)
        if not widespread:
            run.replicas.baseline = _with_findings(baseline, health, regressed, scope)
            # After a drain, a slow crash loop starts again with a Ready pod, and the final comparison cannot see it.
            await note_excuses(run, *(loss.excuse for loss in unrelated if loss.excuse and loss.is_crash_looping))
        if baseline is not before:
            await baseline_store.save(run, await ensure_baseline(run))
        ours = [*(loss for loss in regressed if loss.is_ours), *widespread]
        return [loss for loss in ours if loss.node or not self.only_nodes]


async def _are_ready_daemon_pods(run: Run, awaited: Collection[Key]) -> bool:
    """Whether these are a few DaemonSet pods, all of which are Ready now.

    On a large cluster, the rolling update of kube-proxy outlasts many batches, so each comparison finds one of its pods
    being replaced.
    """
    if len(awaited) > _FEW_PODS or any(workload.kind != DAEMON_SET for workload, _ in awaited):
        return False
    for workload, name in sorted(awaited):
        node = await run.health.node(name, drivers_of=())
        if node is None or not any(pod.ready for pod in node.health.live(workload)):
            return False
    return True


def _moved_from(run: Run, nodes: Collection[str]) -> set[Workload]:
    """The workloads that had pods on these nodes, unless the nodes are finished."""
    records = run.state(NodeRecords).unfinished
    return {workload for name in nodes if name in records for workload in records[name].local}


def _unrelated(regressed: Sequence[Regression], scope: Scope) -> list[Regression]:
    """Return the regressions that are excused as unrelated to the run, an excuse that can still be withdrawn.

    Those on workers that await their rollback are left out, because they always keep it.
    """
    excused = (loss for loss in regressed if loss.excuse and loss.excuse.kind is Kind.UNRELATED)
    return [
        loss for loss in excused if (loss.replica.node if loss.replica else loss.node) not in scope.awaiting_rollback
    ]


def _without_coincidences(run: Run, regressed: list[Regression], health: Health, scope: Scope) -> list[Regression]:
    """Withdraw the excuse of workloads that have failed together after a drain or reboot."""
    new = [loss for loss in _unrelated(regressed, scope) if not _had_failed_before_its_move(loss, scope.baseline)]
    together = {loss.key for loss in after_one_disruption(new, _disruptions(run), health)}
    return [replace(loss, unrelated=0) if loss.key in together else loss for loss in regressed]


def _had_failed_before_its_move(lost: Regression, baseline: Baseline) -> bool:
    """Whether the pod replaces one that was already broken. Its failure then says nothing about the drain."""
    served = baseline.entries[lost.workload]
    return bool(served.unrelated and lost.replica and served.is_replacement(lost.replica))


def _disruptions(run: Run) -> Iterator[tuple[float, float]]:
    """When each drain and reboot began and ended, in seconds since 1970."""
    names = {step.NAME for kind in (DrainNode, RebootStep) for step in run.plan.steps_of(kind)}
    for step, ended in run.history.steps_ended.items():
        if StepId.parse(step).step in names:
            yield ended.timestamp() - run.history.seconds[step], ended.timestamp()


def _with_findings(baseline: Baseline, health: Health, regressed: Sequence[Regression], scope: Scope) -> Baseline:
    """Return the baseline with the current unrelated failures, and without the failures that have recovered.

    The unrelated ones are remembered so that they are not blamed on the run when it later moves their pods.
    """

    def is_compared(workload: Workload) -> bool:
        """False if the workload is being moved, or has an unready pod on a node that is in progress or down.

        Such a pod is not counted as a regression, but it has not recovered either.
        """
        nodes = {pod.node for pod in health.tally(workload).unready}
        is_down = any(health.tally(Workload(NODE, name)).unready for name in nodes & scope.may_be_down)
        return workload not in scope.moving and nodes.isdisjoint(scope.in_progress) and not is_down

    losses = {loss.workload: loss for loss in regressed if not loss.node}
    entries = {
        workload: with_unrelated(entry, losses.get(workload))
        for workload, entry in baseline.entries.items()
        if (entry.unrelated or workload in losses) and is_compared(workload)
    }
    recovered = set(filter(is_compared, baseline.failing)) - {loss.workload for loss in regressed if loss.unexcused}
    failing = {workload: untried for workload, untried in baseline.failing.items() if workload not in recovered}
    return replace(baseline.updated(entries), failing=failing)
