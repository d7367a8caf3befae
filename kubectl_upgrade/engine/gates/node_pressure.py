"""Waits for a node's pressure to end before its kubelet restarts under running pods, which it would not admit again."""

from kubectl_upgrade.engine.gates.drain_gate import require_drain_allowed
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, unanswered, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.kept_pods import read_kept_pods
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.errors import ApiError, NodeSkippedError, StepError
from kubectl_upgrade.model.kept_pods import PRESSURE_SECONDS
from kubectl_upgrade.model.text import some_of, visible
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.kubelet_restarts import restarts_under_pods
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.kubelet import KubeletViaOwnApiserver
from kubectl_upgrade.steps.targets import Worker

_EVERY_SECONDS = 10


async def wait_for_pressure_to_end(call: StepCall[Step]) -> None:
    """If the pressure stays, raises NodeSkippedError for a worker, and StepError for a control plane node."""
    if not _is_gated(call):
        return
    run, name, is_worker = call.run, call.target.name, isinstance(call.target, Worker)
    try:
        danger = await run.api(lambda: _danger(run, name), API_PATIENCE_SECONDS if is_worker else 0)
    except ApiError as error:
        if is_worker or not unanswered(error):
            raise
        return  # this restart may be what brings the API server back
    if danger is None:
        return
    run.note(f"waiting up to {PRESSURE_SECONDS} s before the kubelet restarts: {danger}")

    async def remaining() -> str | None:
        run.raise_if_stopped(str(call.stage_target))
        return await _danger(run, name)

    try:
        what = "the node's pressure to end"
        await until(run.world.clock, what, PRESSURE_SECONDS, remaining, every_seconds=_EVERY_SECONDS)
    except StepError as error:
        fix = f"free up resources on {name} (`kubectl describe node {name}`), or move these pods to other nodes"
        if is_worker:
            # The fix is part of the message, because the list of skipped nodes shows only messages.
            raise NodeSkippedError(f"{error.message}; {fix}", fix=fix) from error
        raise StepError(error.message, fix=f"{fix}, then run apply again to continue") from error
    await require_drain_allowed(call)  # the window may have closed meanwhile


def _is_gated(call: StepCall[Step]) -> bool:
    """Nothing delays the way back, or an action that is under way or has to be recovered."""
    if not any(step is call.step for step in restarts_under_pods(call.stage_target.stage)):
        return False
    if call.run.plan.is_rollback or isinstance(call.step, KubeletViaOwnApiserver):
        return False
    attempt = call.past.attempt(call.planned)
    return attempt is None or attempt.state == "exited"


async def _danger(run: Run, name: str) -> str | None:
    """Describe the node's pressure, if a restart would fail pods because of it."""
    node = await read_node(run.world.cluster, name)
    if node is None or not node.pressures:
        return None
    pressure = f"{name} has {' and '.join(node.pressures)}"
    pods = await read_kept_pods(run.world.cluster, (node,))
    if isinstance(pods, Unknown):
        return f"{pressure}, and its pods could not be listed: {pods.reason}"
    names = sorted(visible(pod.name) for pod in pods if pod.is_evictable and "under-pressure" in pod.traits)
    return f"{pressure}, so a restarted kubelet would fail {some_of(names)}" if names else None
