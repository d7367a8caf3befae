"""Runs the step forecast-drains, for `prepare` and for `apply`.

A *forecast* simulates the plan's drains on a temporary *copy* of the cluster, which the step's script runs on a control
plane node. It finds drains that would never finish (a *deadlock*) or would leave a workload down.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from kubectl_upgrade.checks.add_ons.drained_webhooks import drained_webhooks
from kubectl_upgrade.checks.drains.blocked_drains import disruption_budgets
from kubectl_upgrade.engine.handlers.step_call import StepCall, action_runner, run_guarded
from kubectl_upgrade.engine.remote.actions import Attend, StillRuns, WorkEndedError
from kubectl_upgrade.engine.run_state.retry import retry_ssh
from kubectl_upgrade.forecast import cluster_copy
from kubectl_upgrade.forecast.drains import Drains, DrainStage, evaluate_drains
from kubectl_upgrade.forecast.need import cannot_block
from kubectl_upgrade.forecast.result import Forecast, Kind
from kubectl_upgrade.forecast.webhooks import with_webhook_deadlocks
from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError, PreflightError, StepError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import nodes_at_once, targets_of_hop
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import Fence, Machine, World

_BLOCKING: tuple[Kind, ...] = ("deadlock", "outage")
# `apply` names the workloads with these effects, and only counts the others
_NAMED: tuple[Kind, ...] = (*_BLOCKING, "no-majority", "waits", "interrupted", "outdated")
_MOST_NAMED = 10


def drains_of(plan: Plan, hop: Hop, step: ForecastDrains, ignored: frozenset[str] = frozenset()) -> Drains:
    """The hop's drains, stage by stage. `ignored`: the workloads of --ignore-workload."""
    stages = [
        DrainStage([target.name for target in targets], nodes_at_once(stage, targets), stage.steps_of(DrainNode)[0])
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True)
        if targets and stage.steps_of(DrainNode)
    ]
    return Drains(
        stages=stages,
        surge=frozenset(name for name in plan.surge if not is_named(name, ignored)),
        ignored=ignored,
        limit_seconds=step.limit_seconds,
        uploads=bool(plan.downloads),
    )


def blocks(plan: Plan, forecast: Forecast) -> bool:
    """Has the forecast found a deadlock or a permanent outage that the plan does not waive?"""
    return bool(forecast.having(*_BLOCKING)) and not plan.waives(disruption_budgets.name)


def require_safe_drains(plan: Plan, forecast: Forecast, command: str) -> None:
    """PreflightError if the forecast blocks the upgrade."""
    if not blocks(plan, forecast):
        return
    abort = "run `kubectl upgrade-cp abort` and " if command == "apply" else ""
    lines = "\n".join(forecast.lines(_BLOCKING))
    effects = [effect for group in forecast.workloads.values() for effect in group if effect.kind == "deadlock"]
    remedies = ["make the Pending pods schedulable"]
    if any(effect.pdb for effect in effects):
        remedies.append("relax the PodDisruptionBudget")
    if any(effect.webhook for effect in effects):
        remedies.append("set the webhook's failurePolicy to Ignore (requests then pass unchecked while it is down)")
    if not all(effect.pdb or effect.webhook for effect in effects):
        remedies.append("accept a surged Deployment's downtime with `apply --ignore-workload NAMESPACE/NAME`")
    harm = [f"deadlock on {several(len(forecast.having('deadlock')), 'workload')}"] if effects else []
    if down := forecast.having("outage"):
        harm.append(f"leave {several(len(down), 'workload')} without a Ready replica permanently")
        remedies.append(
            f"accept the outage with `apply --ignore-workload {','.join(workload.name for workload in down)}`"
        )
    check = drained_webhooks if not down and all(effect.webhook for effect in effects) else disruption_budgets
    raise PreflightError(
        f"drains would {' and '.join(harm)}, so none was started:\n{lines}",
        fix=f"{' or '.join(remedies)}, then run {command} again; to upgrade anyway, for example because an autoscaler "
        f"will add nodes, {abort}plan again with --waive '{check.name}=REASON@until=YYYY-MM-DD'",
    )


async def run_forecast(call: StepCall[ForecastDrains]) -> None:
    """Forecast as a step of `apply`: print the summary and the serious effects, and record the summary."""
    run = call.run
    drains = drains_of(run.plan, call.stage_target.hop, call.step, run.ignored_workloads)
    if reason := await _why_not_needed(call, drains):
        call.recorded.append(f"skipping the drain forecast, because {reason}")
        run.notify_once(call.recorded[-1])
        return
    async with action_runner(call) as (runner, action):
        # a campaign needs no approval: a forecast also fails when its client is killed, and finds a real deadlock again
        runner.may_retry = lambda _: True
        forecaster = Forecaster(
            world=run.world,
            plan=run.plan,
            drains=drains,
            machine=runner.machine,
            fence=run.fence,
            progress=runner.progress,
        )
        forecast = await forecaster.run(partial(run_guarded, call, runner, action))
    run.notify_once(forecast.summary())
    require_safe_drains(run.plan, forecast, "apply")
    for line in forecast.lines(_NAMED, _MOST_NAMED):
        run.note(line)
    if forecast.evaluated:
        call.recorded.append(forecast.summary())
    elif forecast.skipped:
        call.recorded.append(Tag.NOT_TRIED.line(forecast.incomplete))


async def _why_not_needed(call: StepCall[ForecastDrains], drains: Drains) -> str:
    """Return why the forecast can be skipped, or "" if it has to run."""
    if call.past.attempt(call.planned) is not None:
        return ""  # the copy of an interrupted apply may still be running, and blocks the node until it is finished
    if call.run.plan.waives(disruption_budgets.name):
        return f"{disruption_budgets.name} is waived"
    if await cannot_block(drains, call.run.world.cluster):
        return "there is no PodDisruptionBudget, and one node could take all evicted pods"
    return ""


@dataclass(slots=True, kw_only=True)
class Forecaster:
    """Evaluates drains while the action forecast-drains keeps a copy of the cluster running. Use it once."""

    world: World
    plan: Plan
    drains: Drains
    machine: Machine
    fence: Fence
    progress: Callable[[str], None]
    _result: Forecast | None = None

    async def run(self, act: Callable[[Attend], Awaitable[str]]) -> Forecast:
        """Return the forecast. A deadlock is a result, not an error.

        `act` runs the action and returns its output. It receives the function that evaluates the drains meanwhile.
        """
        try:
            output = await act(self._attend)
        except WorkEndedError as error:
            return self._cut_short(error.message)
        except StepError:
            if self._result is None or not blocks(self.plan, self._result):
                raise
            return self._result
        lines = output.splitlines()
        reasons = Tag.NOT_TRIED.texts(lines) + Tag.FAILED.texts(lines)
        if self._result is None or (self._result.incomplete and reasons):
            return self._cut_short(": ".join(reasons) or "no copy was made")
        return self._result

    def _cut_short(self, reason: str) -> Forecast:
        """Whatever was evaluated, with the node's reason for ending the copy."""
        result = self._result or Forecast(drains=self.drains.count)
        return replace(result, incomplete="; ".join(filter(None, (result.incomplete, reason))))

    async def _attend(self, still_runs: StillRuns) -> None:
        """Wait until the copy is ready, and evaluate the drains. Returns at once if the action ends before."""
        clock, relay = self.world.clock, partial(self.world.nodes.ask, self.machine, self.fence)
        scheduler_names = None
        while scheduler_names is None:
            if not await still_runs():
                return
            with suppress(NodeUnreachableError):
                scheduler_names = await cluster_copy.begin(relay)
        try:
            self._result = await evaluate_drains(
                self.drains,
                cluster=self.world.cluster,
                relay=relay,
                scheduler_names=scheduler_names,
                clock=clock,
                progress=self.progress,
            )
            if not self.plan.waives(drained_webhooks.name):
                self._result = await with_webhook_deadlocks(self._result, self.world.cluster)
        except AccessError as error:
            self._result = Forecast(drains=self.drains.count, incomplete=error.message)
        passed = not blocks(self.plan, self._result)
        await retry_ssh(clock, lambda: cluster_copy.end(relay, passed=passed))
