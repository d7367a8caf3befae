"""Compares the whole cluster with the baseline: before control planes and batches of workers, and before every exit."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from kubectl_upgrade.engine.gates import baseline_store
from kubectl_upgrade.engine.gates.node_gate import is_changing_workers, require_nodes_recovered
from kubectl_upgrade.engine.gates.node_records import NodeRecords, load_records
from kubectl_upgrade.engine.gates.recovery import Key, Recovery, accepted
from kubectl_upgrade.engine.on_nodes.evidence import prepared_among
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.text import several
from kubectl_upgrade.steps.base import Target, Worker
from kubectl_upgrade.workloads.health import DAEMON_SET, Baseline, Health, Workload, is_ignored
from kubectl_upgrade.workloads.regressions import Regression, Scope, is_widespread, regressions

# on a busy cluster some pod is always restarting, so the final comparison cannot be repeated until it is clean
_LAST_ROUNDS = 5
# a single good result may come from an API server with a stale cache
_CLEAN_ROUNDS = 2
# the additional comparisons of upgraded nodes list all pods, so they pause this long, and take a twentieth of the time
_SHORTEST_PAUSE, _PAUSE_FACTOR = 60, 20


@dataclass(slots=True)
class HealthGate:
    """What the health gate remembers during one apply."""

    baseline_is_fresh: bool = False
    """this apply has taken the health baseline, and has started no target since"""
    may_stop: bool = False
    """the comparison before a stop has passed, and no target has started since"""
    rested_at: float = 0
    """from when the cluster may be listed again for an additional comparison, by the monotonic clock"""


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
    if not untouched:
        await load_records(run)
    if baseline is None:
        health = await run.api(run.health.cluster)
        baseline = Baseline.of(health, run.world.clock.now().timestamp())
        run.replicas.observe(health)
        if history.changed_nodes(run.plan):
            run.note(
                "this run has no health baseline yet, so the health gate cannot detect regressions that it has "
                "already caused"
            )
        else:
            run.state(HealthGate).baseline_is_fresh = True
        run.note(f"health baseline: {several(_count(baseline.served), 'workload')} with Ready pods")
    for name in sorted(run.ignored_workloads):
        if not any(is_ignored(workload.name, {name}) for workload in baseline.served):
            run.note(
                f"--ignore-workload {name}: the health baseline has no workload of this name, "
                "so it only applies if the run finds one on a node"
            )
    run.replicas.baseline = replace(baseline, ignored=baseline.ignored | run.ignored_workloads)
    await baseline_store.save(run, run.replicas.baseline)
    return run.replicas.baseline


async def require_health_before(run: Run, target: Target) -> None:
    """Wait until every workload that the run answers for is as healthy as before. Raises StepError on timeout."""
    if not run.state(HealthGate).baseline_is_fresh:
        comparison = _Comparison(run, between_nodes=True, workers_may_be_down=isinstance(target, Worker))
        await comparison.wait("not starting the next node")


async def require_healthy_nodes(run: Run) -> None:
    """The same for only the nodes' own pods, drivers, devices and conditions, unless that was compared just now."""
    if run.world.clock.monotonic() >= run.state(HealthGate).rested_at:
        comparison = _Comparison(run, between_nodes=True, workers_may_be_down=True, only_nodes=True)
        await comparison.wait("not starting the next node")


async def require_health_at_stop(run: Run, *, again: bool = False) -> None:
    """The same before a pause or another planned stop, and after a soak. With `again`, even if it has just passed."""
    gate = run.state(HealthGate)
    if run.history.nodes_done(run.plan) and (again or not gate.may_stop):
        await _Comparison(run, between_nodes=True).wait("the run has left the cluster less healthy")
        gate.may_stop = True


async def require_health_at_end(run: Run) -> None:
    """The same before the run is done. Records the result."""
    clean = 0
    for _ in range(_LAST_ROUNDS):
        comparison = _Comparison(run)
        found = await comparison.wait("all steps are done")
        clean = 0 if found else clean + 1
        if clean == _CLEAN_ROUNDS:
            break
    baseline = await ensure_baseline(run)
    left = {**{one.workload: "just became unhealthy" for one in found}, **comparison.tolerated}
    not_healthy = [f"{workload} ({why})" for workload, why in sorted(left.items())]
    await run.history.record("health", "", workloads=_count(baseline.served), not_healthy=not_healthy)


def _count(workloads: Iterable[Workload]) -> int:
    """Count the workloads in the usual sense, without the static pods, Nodes, drivers and APIServices."""
    return sum("/" in one.name and (one.kind == DAEMON_SET or not one.is_per_node) for one in workloads)


def _answers_for_everything(run: Run) -> bool:
    """Whether the last change could affect any workload. Only that of a worker in a pool cannot."""
    stages = [(hop, stage) for hop in run.plan.hops for stage in hop.stages if not stage.is_harmless]
    done = [stage for hop, stage in stages if run.history.done_in[f"{hop.to}/{stage.stage}"] and not stage.follows_hop]
    return not done or not done[-1].works_on_pool


@dataclass(slots=True)
class _Comparison:
    """One comparison of the whole cluster with the baseline."""

    run: Run
    between_nodes: bool = False
    workers_may_be_down: bool = False
    only_nodes: bool = False
    tolerated: dict[Workload, str] = field(default_factory=dict)
    """workloads that have regressed but do not stop the run, with the reason"""

    async def wait(self, consequence: str) -> Sequence[Regression]:
        """Wait for the nodes that an earlier apply left unfinished, then for the cluster. Returns newer regressions."""
        run = self.run
        await ensure_baseline(run)
        await require_nodes_recovered(run, sorted(run.state(NodeRecords).inherited))
        recovery = Recovery(run, self._compare, consequence, lambda _: is_changing_workers(run))
        await recovery.wait()
        # this also stores which workloads the run has moved since the last comparison
        baseline = await ensure_baseline(run)
        if baseline_store.encoded(baseline) != run.history.baseline:
            await baseline_store.save(run, baseline)
        return recovery.found

    def _scope(self, health: Health) -> Scope:
        run, records = self.run, self.run.state(NodeRecords)
        in_progress = health.cordoned | run.working_on | run.failed if self.between_nodes else frozenset()
        workers = (node.name for pool in run.plan.pools for node in pool.nodes if self.workers_may_be_down)
        everything = _answers_for_everything(run)
        recorded = {name: record.subject for name, record in records.unfinished.items()}
        return Scope(
            touched=None if everything else records.touched,
            only_prepared=prepared_among(run, health.in_process, recorded),
            in_progress=in_progress,
            moving={one for name in in_progress & records.unfinished.keys() for one in records.unfinished[name].local},
            may_be_down=frozenset(workers),
            between_nodes=self.between_nodes,
        )

    async def _compare(self, _: Collection[Key] | None) -> list[Regression]:
        run, clock = self.run, self.run.world.clock
        began = clock.monotonic()
        health = await run.health.cluster(await ensure_baseline(run))
        run.state(HealthGate).rested_at = began + max(_SHORTEST_PAUSE, _PAUSE_FACTOR * (clock.monotonic() - began))
        run.replicas.observe(health)
        before = await ensure_baseline(run)
        baseline = run.replicas.baseline = before.with_finished_rollouts(health)
        scope, found, self.tolerated = self._scope(health), [], {}
        for one in regressions(baseline, health, scope):
            if why := accepted(run, one.workload, baseline, health):
                self.tolerated[one.workload] = why
            else:
                found.append(one)
        if not is_widespread([one for one in found if not one.is_ours], baseline):
            self._note_unrelated(baseline, health, found, scope)
            found = [one for one in found if one.is_ours]
        if baseline is not before:
            await baseline_store.save(run, await ensure_baseline(run))
        return [one for one in found if one.node or not self.only_nodes]

    def _note_unrelated(self, baseline: Baseline, health: Health, found: Sequence[Regression], scope: Scope) -> None:
        """Report the failures that the run has not caused, and remember them for when it moves their pods."""
        for one in found:
            if not one.is_ours:
                self.tolerated[one.workload] = "failed where the run had changed nothing"
                self.run.notify_once(
                    f"{one.workload} has failed where the run has changed nothing, so it does not stop the run"
                )
        counts = {one.workload: one.unrelated for one in found if not one.node}

        def is_compared(workload: Workload) -> bool:
            """A failed pod on a node in progress is not counted, but it has not recovered either."""
            unready = health.tally(workload).unready
            return workload not in scope.moving and not any(pod.node in scope.in_progress for pod in unready)

        self.run.replicas.baseline = baseline.updated(
            {
                workload: replace(entry, unrelated=counts.get(workload, 0))
                for workload, entry in baseline.served.items()
                if entry.unrelated != counts.get(workload, 0) and is_compared(workload)
            }
        )
