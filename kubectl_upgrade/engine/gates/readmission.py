"""Verifies, before a kubelet restarts under running pods, that it would admit those pods again."""

from kubectl_upgrade.checks.drains.undrained import pod_readmission, rejections
from kubectl_upgrade.engine.gates.drain_gate import require_drain_allowed
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, unanswered, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.kept_pods import read_kept_pods, with_gpu_access
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.cluster.kept_pods import PRESSURE_SECONDS, KubeletRestart
from kubectl_upgrade.model.errors import ApiError, NodeSkippedError, StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.stages.kubelet_restarts import restarts_under_pods
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubelet import KubeletViaOwnApiserver
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.text.formatting import some_of, visible

_EVERY_SECONDS = 10


async def require_readmission(call: StepCall[Step]) -> None:
    """Refuse a restart of the kubelet that would make it reject a running pod. Node pressure gets some time to end.

    Raises NodeSkippedError for a worker, and StepError for a control plane node.
    """
    if not _is_gated(call):
        return
    run, name, is_worker = call.run, call.target.name, isinstance(call.target, Worker)
    patience = API_PATIENCE_SECONDS if is_worker else 0
    try:
        if pressure := await run.api(lambda: _pressure(run, name), patience):
            await _wait_for_pressure_to_end(call, pressure)
        rejection = await run.api(lambda: _rejection(call), patience) if run.has_readmission_findings else None
    except ApiError as error:
        if is_worker or not unanswered(error):
            raise
        return  # this restart may be what brings the API server back
    if rejection:
        fix = "abort and create a new plan, which drains the node, or move these pods to other nodes"
        raise _refusal(call, f"the plan does not drain {name}, and {rejection}", fix)


def _is_gated(call: StepCall[Step]) -> bool:
    """Whether this step restarts the kubelet under running pods, and may be delayed for them.

    A rollback is never delayed. Neither is the step that points a kubelet at its own API server, nor an action that is
    still running or was interrupted.
    """
    if not any(step is call.step for step in restarts_under_pods(call.stage_target.stage)):
        return False
    if call.run.plan.is_rollback or isinstance(call.step, KubeletViaOwnApiserver):
        return False
    attempt = call.past.attempt(call.planned)
    return attempt is None or attempt.state == "exited"


def _refusal(call: StepCall[Step], message: str, fix: str) -> StepError:
    if isinstance(call.target, Worker):
        # The fix is part of the message, because the list of skipped nodes shows only messages.
        return NodeSkippedError(f"{message}; {fix}", fix=fix)
    return StepError(message, fix=f"{fix}, then run apply again to continue")


async def _wait_for_pressure_to_end(call: StepCall[Step], pressure: str) -> None:
    run, name = call.run, call.target.name
    run.stop.restarting.discard(name)  # Ctrl-C ends this wait
    run.note(f"waiting up to {PRESSURE_SECONDS} s before the kubelet restarts: {pressure}")

    async def remaining() -> str | None:
        run.raise_if_stopped(str(call.stage_target))
        return await _pressure(run, name)

    try:
        what = "the node's pressure to end"
        await until(run.world.clock, what, PRESSURE_SECONDS, remaining, every_seconds=_EVERY_SECONDS)
    except StepError as error:
        fix = f"free up resources on {name} (`kubectl describe node {name}`), or move these pods to other nodes"
        raise _refusal(call, error.message, fix) from error
    await require_drain_allowed(call)  # the window may have closed meanwhile
    run.stop.restarting.add(name)


async def _pressure(run: Run, name: str) -> str | None:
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


async def _rejection(call: StepCall[Step]) -> str | None:
    """Repeat the check pod-readmission for this restart, and describe the pods that would be rejected, if any.

    Its earlier result is not enough: a resumed run ignores its blockers, and drains move such pods to other nodes.
    """
    run, node = call.run, await read_node(call.run.world.cluster, call.target.name)
    if node is None or not node.ready:
        return None  # the restart may be what repairs the node
    pods = await read_kept_pods(run.world.cluster, (node,))
    if isinstance(pods, Unknown):
        return None
    for waiver in run.plan.waivers:
        if waiver.check == pod_readmission.name:
            pods = tuple(pod for pod in pods if waiver.covers != "all" and pod.workload not in waiver.covers)
    pods = await with_gpu_access(run.world, [pod for pod in pods if pod.is_evictable], (node,))
    after = call.stage_target.hop.to if "kubelet" in call.step.CHANGES else node.kubelet
    for what, _, rejected in rejections(pods, {node.name: (KubeletRestart(node.kubelet, after, drained=False),)}):
        if rejected:
            return f"{what}: {some_of(sorted(visible(pod.name) for pod in rejected))}"
    return None
