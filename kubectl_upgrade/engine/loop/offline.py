"""While the API server is down, uses ssh to finish the actions of the control plane that is in progress."""

from dataclasses import dataclass
from functools import partial

from kubectl_upgrade.engine.gates.control_plane_gate import control_plane_may_stop
from kubectl_upgrade.engine.loop.step import do_step
from kubectl_upgrade.engine.remote.fences import fence_node
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.past_actions import PROOFS, PastActions
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run.read_proof import without_proof
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.steps.targets import machine


async def finish_in_flight(run: Run, *, has_journal: bool) -> None:
    """Fence the control planes, then run or attach to the remaining actions of the one in progress.

    This stops before the first step that needs the API server, and does nothing if no action was started. A new action
    only starts if the nodes report that etcd and the other control planes can tolerate the loss of this one.

    With `has_journal`, this client knows that its plan is that of the run. In a takeover, the plan cannot be
    verified against the lock yet, so only actions that were already started continue. Raises PlanError if the node
    recorded different arguments than the plan has.
    """
    run.note(
        "the API server is unavailable; this run has fenced the control planes and continues over ssh as far as it can"
    )
    await run_limited(partial(fence_node, run), run.plan.control_planes)
    in_flight = await _in_flight(run)
    if in_flight is None:
        run.note("no action is unfinished; waiting for the API server")
        return
    for planned in in_flight.actions:
        past = in_flight.past
        run.raise_if_stopped(str(past.stage_target))
        attempt = past.attempt(planned)
        if not has_journal and not _was_started(past, planned):
            run.note(
                f"not starting {planned.name}: without the API server, this plan cannot be verified as the run's plan"
            )
            break
        if attempt is None or attempt.state != "running":
            name, short_run_id = past.stage_target.target.name, run.short_id
            await control_plane_may_stop(
                run.world, run.plan, name, short_run_id=short_run_id, disrupted=True, api=False
            )
        await do_step(past, planned)
    run.note("all steps that work without the API server are done; waiting for the API server")


@dataclass(frozen=True, slots=True)
class _InFlight:
    """A control plane in progress, and its remaining actions up to the first step that needs the API server."""

    past: PastActions
    actions: tuple[PlannedStep, ...]


async def _in_flight(run: Run) -> _InFlight | None:
    """Find the control plane that has passed its gate and still has actions to run, according to the nodes' records."""
    machines = [machine(node) for node in run.plan.control_planes]
    hosts = await probe_hosts(run.world.nodes, machines, PROOFS)
    traces = Traces(run.plan, run.fence.run).add(hosts=hosts)
    for stage_target in stage_targets(run.plan):
        if isinstance(stage_target.target, ControlPlane):
            in_flight = _unfinished(PastActions(run, stage_target, hosts[stage_target.target.name]))
            if in_flight is not None and traces.phase(stage_target) >= Phase.ADMITTED:
                return in_flight
    return None


def _unfinished(past: PastActions) -> _InFlight | None:
    """The target's remaining actions. None if there are none.

    A step that needs the API server counts as done if a later action has started. Otherwise the list ends there, so
    that a control plane is never replaced before it is drained.
    """
    steps = past.stage_target.stage.steps
    left: list[PlannedStep] = []
    for index, planned in enumerate(steps):
        if past.action(planned) is None:
            if left or all(past.attempt(later) is None for later in steps[index + 1 :]):
                break
            continue
        if not past.has_acted(planned):
            left.append(planned)
    return _InFlight(past, tuple(left)) if left else None


def _was_started(past: PastActions, planned: PlannedStep) -> bool:
    """Whether the node has started the step's action. Raises PlanError if its arguments differ from the plan's."""
    attempt = past.attempt(planned)
    wanted = past.action(planned)
    if attempt is None or wanted is None:
        return False
    if without_proof(attempt.action) != (wanted.name, *wanted.args):
        raise PlanError(
            f"{past.stage_target.id_of(planned)} was started as `{' '.join(attempt.action)}`, but this plan has "
            f"`{' '.join((wanted.name, *wanted.args))}`: run {past.run.short_id} was started with a different "
            "plan",
            fix="pass the plan that the run was started with",
        )
    return True
