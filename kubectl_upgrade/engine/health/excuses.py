"""Applies the rules of `workloads/excuses`, which say when a failure does not count against a run, and stores their
results in the run's baseline.
"""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.health.node_records import NodeRecords
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.run.excuse import Excuse
from kubectl_upgrade.steps.traits import restarts_static_pods
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import STATIC_POD, Baseline
from kubectl_upgrade.workloads.regressions.compare import Regression


def scope_of(run: Run, **changes: Any) -> Scope:
    """Return what the run is responsible for at this moment. `changes` override fields of the `Scope`."""
    now = run.world.clock.now().timestamp()
    scope = Scope(
        touched=run.state(NodeRecords).touched,
        baseline=run.replicas.baseline or Baseline(entries={}),
        now=now,
        read_at=now,
        surged=run.plan.surge,
        awaiting_rollback=_awaiting_rollback(run),
    )
    return replace(scope, **changes)


def _awaiting_rollback(run: Run) -> frozenset[str]:
    """The workers that a rollback has not reached, for as long as it has not changed a control plane."""
    if not run.plan.is_rollback or run.stage is None:
        return frozenset()
    hop, stage = run.stage
    reached = hop.stages[: hop.stages.index(stage) + 1]
    if any(restarts_static_pods(planned.step) for earlier in reached for planned in earlier.steps):
        return frozenset()
    records = run.state(NodeRecords)
    workers = frozenset(
        node.name for pool in run.plan.pools for node in pool.nodes if pool.kubelet > run.plan.cluster.to
    )
    return workers - records.touched - records.unfinished.keys()


def report_excuse(run: Run, excuse: Excuse) -> None:
    """Tell the operator once."""
    run.notify_once(f"{excuse.subject} does not stop the run ({excuse.kind}): {excuse.evidence}")


async def note_excuses(run: Run, *excuses: Excuse) -> None:
    """Save excuses in the baseline for the run's summary, because the final comparison could not find them again."""
    if (baseline := run.replicas.baseline) and not baseline.excuses.issuperset(excuses):
        await _store(run, replace(baseline, excuses=baseline.excuses.union(excuses)))


async def note_failures(run: Run, regressions: Iterable[Regression]) -> None:
    """Save that the run is responsible for these workloads until they recover, whatever others do to them meanwhile."""
    baseline = run.replicas.baseline or Baseline(entries={})
    # control plane components exit whenever their API server restarts, and are never excused
    ours = (
        loss
        for loss in regressions
        if loss.is_ours and loss.workload.kind != STATIC_POD and loss.workload in baseline.entries
    )
    if new := {loss.workload: loss.untried_revisions for loss in ours if loss.workload not in baseline.failing}:
        await _store(run, replace(baseline, failing={**baseline.failing, **new}))


async def _store(run: Run, baseline: Baseline) -> None:
    run.replicas.baseline = baseline
    await baseline_store.save(run, baseline)
