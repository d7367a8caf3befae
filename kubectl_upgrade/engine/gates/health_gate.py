"""The health gate: workloads that were healthy before the run must be healthy before each node and at the end."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace

from kubectl_upgrade.engine.gates import baseline_store
from kubectl_upgrade.engine.on_nodes.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import retry_api, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.text import several, some_of
from kubectl_upgrade.steps.base import Target, Worker
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.workloads.health import DAEMON_SET, Baseline, Health, Workload
from kubectl_upgrade.workloads.regressions import Allowance, Regression, regressions, regressions_on

# how long workloads may take to recover, counted from their last progress
_RECOVERY_SECONDS = 300
# how long a rebooted node stays cordoned while other pods are pending for it; its own pods may depend on those
_AWAITED_NODE_SECONDS = 60
# shorter waits are not worth a line
_QUIET_SECONDS = 2.0
_REPEAT_SECONDS = 30.0
# list for at most a quarter of the time: the API server has other clients
_PAUSE_FACTOR = 3
# on a busy cluster some pod is always restarting, so the final comparison cannot be repeated until it is clean
_LAST_ROUNDS = 5
# a single good result may come from an API server with a stale cache
_CLEAN_ROUNDS = 2
_SHOWN = 5


@dataclass(slots=True)
class HealthGate:
    """What the health gate remembers during one apply."""

    baseline_is_fresh: bool = False
    """this apply has taken the health baseline, and has started no target since"""


def note_target_starts(run: Run) -> None:
    """From now on the cluster may differ from a baseline that was just recorded."""
    run.state(HealthGate).baseline_is_fresh = False


async def ensure_baseline(run: Run) -> Baseline:
    """The run's baseline. It is recorded now, unless an earlier apply of this run recorded one and changed nodes."""
    if run.replicas.baseline is not None:
        return run.replicas.baseline
    history = run.history
    # an earlier apply may have stopped before its first change, days ago
    untouched = history.epoch == 1 and not history.journal.damaged and not history.changed_nodes(run.plan)
    baseline = None if untouched else await baseline_store.load(run)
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
    for name in sorted(run.ignored_workloads - {workload.name for workload in baseline.served}):
        run.note(
            f"--ignore-workload {name}: the health baseline has no workload of this name, "
            "so it only applies to a Job or pod that a drain would wait for"
        )
    run.replicas.baseline = replace(baseline, ignored=baseline.ignored | run.ignored_workloads)
    await baseline_store.save(run, run.replicas.baseline)
    return run.replicas.baseline


async def require_health_before(run: Run, target: Target) -> None:
    """Wait until every workload is as healthy as in the baseline. Raises StepError on timeout.

    Pods that are waiting for a node that the run has taken out of service do not count as regressions.
    """
    if run.state(HealthGate).baseline_is_fresh:
        return
    pools = frozenset(node.name for pool in run.plan.pools for node in pool.nodes if isinstance(target, Worker))

    def find(baseline: Baseline, health: Health) -> Iterable[Regression]:
        out = health.cordoned | run.working_on | run.failed
        return regressions(baseline, health, Allowance(out_of_service=out, may_be_down=pools, between_nodes=True))

    await _Comparison(run, find, "not starting the next node").wait()


async def require_health_at_end(run: Run) -> None:
    """Like `require_health_before`, but without exceptions. Runs before the run is done, and records the result."""
    clean = 0
    for _ in range(_LAST_ROUNDS):
        comparison = _Comparison(run, lambda b, h: regressions(b, h, Allowance()), "all steps are done")
        await comparison.wait()
        clean = 0 if comparison.found else clean + 1
        if clean == _CLEAN_ROUNDS:
            break
    baseline = await ensure_baseline(run)
    left = {**{one.workload: "just became unhealthy" for one in comparison.found}, **comparison.excused}
    not_healthy = [f"{workload} ({why})" for workload, why in sorted(left.items())]
    await run.history.record("health", "", workloads=_count(baseline.served), not_healthy=not_healthy)


async def require_health_after_boot(call: StepCall[WaitMachine]) -> None:
    """Wait until a rebooted node's DaemonSet pods, static pods, drivers and devices have recovered."""
    run, node, limit_seconds = call.run, call.node, call.step.timeout_seconds
    comparison = _Comparison(
        run, lambda b, h: regressions_on(node.name, b, h), f"{node.name} has not recovered from its reboot", node.name
    )
    try:
        await comparison.wait(limit_seconds=min(limit_seconds, _AWAITED_NODE_SECONDS))
    except StepError:
        baseline = await ensure_baseline(run)
        health = await run.api(run.health.cluster)
        lacking = regressions(baseline, health, Allowance())
        if any(pod.unschedulable for one in lacking for pod in health.live(one.workload)):
            run.note(
                f"uncordoning {node.name} early, because its own pods may depend on pods that are pending until then"
            )
            return
        await comparison.wait(limit_seconds=max(limit_seconds - _AWAITED_NODE_SECONDS, 0))


def _count(workloads: Iterable[Workload]) -> int:
    """Count the workloads in the usual sense, without the static pods, Nodes, drivers and APIServices."""
    return sum("/" in one.name and (one.kind == DAEMON_SET or not one.is_per_node) for one in workloads)


@dataclass(slots=True)
class _Comparison:
    """One pass through the gate.

    It only waits for the regressions that its first comparison finds, because on a large cluster something is always
    restarting. Later regressions are left to the next pass.
    """

    run: Run
    find: Callable[[Baseline, Health], Iterable[Regression]]
    consequence: str
    node: str = ""
    """if set, compare only what belongs to this node"""
    found: Sequence[Regression] = ()
    """the regressions of the last comparison"""
    excused: dict[Workload, str] = field(default_factory=dict)
    """workloads that regressed in the last comparison but do not block the run, with the reason"""
    _awaited: frozenset[tuple[Workload, str]] = frozenset()
    _since: float = float("inf")
    _answered: bool = False
    """the API responded during the last comparison"""

    async def wait(self, *, limit_seconds: int = _RECOVERY_SECONDS) -> None:
        """Raise StepError if regressions persist. The timeout restarts while they shrink or other workers are busy."""
        run, clock = self.run, self.run.world.clock
        began = clock.monotonic()
        self._since = min(self._since, began)
        await retry_api(clock, self._compare)
        self._awaited = frozenset(one.key for one in self.found)
        if not self._awaited:
            return
        pause = max(1.0, _PAUSE_FACTOR * (clock.monotonic() - began))
        condition = self._condition(quiet_until=clock.monotonic() + _QUIET_SECONDS)
        while True:
            missing, busy = self._missing(), bool(run.working_on) and not self.node
            try:
                await until(clock, "workloads to recover", limit_seconds, condition, every_seconds=pause)
            except StepError:
                if not self._answered:
                    raise
                if not busy and self._missing() >= missing:
                    raise await self._error(clock.monotonic() - self._since) from None
            else:
                run.raise_if_stopped(self.consequence)
                return

    def _condition(self, quiet_until: float) -> Callable[[], Awaitable[str | None]]:
        async def problem() -> str | None:
            nonlocal quiet_until
            if self.run.stop.reason:
                return None
            await self._compare()
            left = self._left()
            if left and self.run.world.clock.monotonic() >= quiet_until:
                quiet_until = self.run.world.clock.monotonic() + _REPEAT_SECONDS
                more = f" (and {len(left) - 1} more)" if len(left) > 1 else ""
                self.run.note(f"waiting for workloads to recover: {left[0]}{more}")
            return str(left[0]) if left else None

        return problem

    async def _compare(self) -> None:
        run, baseline = self.run, await ensure_baseline(self.run)
        self._answered = False
        health = await run.health.cluster(baseline, self.node)
        if not self.node:
            run.replicas.observe(health)
            followed = baseline.with_finished_rollouts(health)
            if followed is not baseline:
                run.replicas.baseline = baseline = followed
                await baseline_store.save(run, baseline)
        found, self.excused = [], {}
        for one in self.find(baseline, health):
            if one.workload in self.excused:
                continue
            if one.workload.name in baseline.ignored:
                self.excused[one.workload] = "ignored"
            # a restart by `surge` also changes the template, but excuses nothing
            elif baseline.is_redeployed(one.workload, health) and one.workload.name not in run.plan.surge:
                self.excused[one.workload] = "redeployed during the run"
                run.notify_once(f"{one.workload} is being redeployed, so it does not stop the run")
            else:
                found.append(one)
        self.found, self._answered = found, True

    def _left(self) -> list[Regression]:
        return [one for one in self.found if one.key in self._awaited]

    def _missing(self) -> int:
        return sum(one.missing for one in self._left())

    async def _error(self, seconds: float) -> StepError:
        """Name each workload once, with one of its nodes."""
        by_workload: dict[Workload, list[Regression]] = {}
        for one in self._left():
            by_workload.setdefault(one.workload, []).append(one)
        lines = []
        for first, *others in list(by_workload.values())[:_SHOWN]:
            lines.append(f"  {first}" + (f" (also on {some_of([one.node for one in others])})" if others else ""))
            warning = await self.run.health.last_warning(first.pod) if first.pod and first.pod.uid else ""
            lines += [f"    last warning: {warning}"] if warning else []
        lines += [f"  and {len(by_workload) - _SHOWN} more"] if len(by_workload) > _SHOWN else []
        names = ",".join(workload.name for workload in list(by_workload)[:_SHOWN])
        return StepError(
            f"{self.consequence}: workloads that were healthy before the run have not recovered after {seconds:.0f} "
            "s:\n" + "\n".join(lines),
            fix=f"repair them, then run apply again; or, to continue anyway, add `--ignore-workload {names}`",
        )
