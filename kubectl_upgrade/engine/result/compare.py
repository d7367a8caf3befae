"""Takes the snapshots before and after a run, and records their comparison as the run's result."""

from collections.abc import Collection, Iterable, Iterator
from copy import replace

from kubectl_upgrade.engine.baseline import baseline_store, snapshot_store
from kubectl_upgrade.engine.result.changed_images import record_changed_images
from kubectl_upgrade.engine.result.downtime import follow_readiness, update_outages
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.comparison import Comparison, Problem
from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.workloads.excuses.scope import ignored_excuse
from kubectl_upgrade.workloads.excuses.uncounted import evicted_pods
from kubectl_upgrade.workloads.health import KUBELET_CONNECTION, POD, Baseline
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES
from kubectl_upgrade.workloads.snapshots.comparison import compare
from kubectl_upgrade.workloads.snapshots.left_down import left_down
from kubectl_upgrade.workloads.snapshots.read import read_snapshot
from kubectl_upgrade.world.polling import Polls

_PAUSE_SECONDS = 5
# a readiness probe that fails for a moment must not fail the run. By default, it is repeated every 10 s
_OUTAGE_SECONDS = 35


async def snapshot_before(run: Run) -> str:
    """The cluster's state in the form that the baseline keeps."""
    return snapshot_store.encode_snapshot(await run.api(lambda: read_snapshot(run.health)))


async def record_comparison(
    run: Run, baseline: Baseline, excuses: Collection[Excuse], deadline: float = 0, silent: Iterable[str] = ()
) -> None:
    """Compare the cluster with the snapshot from before the run, and record the result in the journal.

    `excuses` are the reasons why some failures are not the run's fault. Pods that have only just been created get until
    `deadline`, by the monotonic clock, to start. `silent` names the Nodes whose kubelets do not report, so that the API
    may show a stale state of them and their pods.
    """
    before, clock = snapshot_store.decode_snapshot(baseline.before), run.world.clock
    outage_deadline = clock.monotonic() + _OUTAGE_SECONDS
    async for _ in Polls(clock, _PAUSE_SECONDS):
        after = await run.api(lambda: read_snapshot(run.health, before))
        result = compare(before, after)
        states = (after.states.get((problem.kind, problem.name)) for problem in (*result.worse, *result.starting))
        starting = any(state and state.starting for state in states)
        down = left_down(before, after, baseline)
        until = max(deadline if starting else 0, outage_deadline if down else 0)
        if run.stop.reason or clock.monotonic() + _PAUSE_SECONDS > until:
            break
        run.notify_once("waiting for pods to become Ready before the last comparison")
    await run.api(lambda: update_outages(run))
    await record_changed_images(run)
    stale = (f"Node {name}: its kubelet has not renewed its Lease, so its status may be stale" for name in silent)
    # the operator has accepted these, so they come last
    accepted = (*_ignored_kubelet_access(excuses), *_evicted_pods(excuses, result))
    worse = (*result.worse, *_not_replaced(run, baseline, result), *accepted)
    result = replace(result, worse=worse, left_down=down, unread=(*result.unread, *stale))
    stored = [excuse.as_stored() for excuse in sorted(excuses)]
    await run.history.record(
        journal_event.Health(workloads=result.compared, excuses=stored, comparison=result.as_stored())
    )


def _not_replaced(run: Run, baseline: Baseline, result: Comparison) -> Iterator[Problem]:
    """Evicted virtual machines and the like that are still off. In a snapshot, they look as if they had finished."""
    named = {problem.subject for problem in (*result.worse, *result.starting)}
    for workload in sorted(run.health.readiness.down if run.health.readiness else ()):
        if workload not in baseline.entries and workload.kind not in OWNER_RESOURCES and str(workload) not in named:
            yield Problem(*workload, "has not been seen Ready since its pod was evicted", down=False)


def _evicted_pods(excuses: Iterable[Excuse], result: Comparison) -> Iterator[Problem]:
    """Pods without a controller that a drain has evicted. In a snapshot, they look as if their owners deleted them."""
    named = {problem.subject for problem in result.worse}
    for subject in sorted({excuse.subject for excuse in excuses if excuse.kind is Kind.EVICTED} - named):
        kind, _, name = subject.partition(" ")
        if kind == POD:
            yield Problem(kind, name, "no longer exists", down=True)


async def ensure_comparison(run: Run) -> None:
    """Repeat the comparison in an apply that continues the cleanup, while the baseline still exists.

    A client that has taken the run over has none, and an outage may have been repaired or ignored meanwhile.
    """
    earlier = run.history.health
    if (earlier is None or run.history.left_down) and (stored := await baseline_store.load(run)):
        baseline = replace(stored, ignored=stored.ignored | run.ignored_workloads)
        await follow_readiness(run, baseline)
        health = await run.api(lambda: run.health.cluster(baseline))
        excuses = {*baseline.excuses, *evicted_pods(baseline, health)}
        excuses.update(map(Excuse.of, earlier.excuses if earlier else ()))
        await record_comparison(run, baseline, excuses)


def _ignored_kubelet_access(excuses: Collection[Excuse]) -> Iterator[Problem]:
    """The problem for the run's result, if the operator has continued despite it. No snapshot of the API shows it."""
    if ignored_excuse(KUBELET_CONNECTION) in excuses:
        problem = "was broken when it was last tested, so `kubectl logs` and `exec` may fail"
        yield Problem(*KUBELET_CONNECTION, problem, down=False)
