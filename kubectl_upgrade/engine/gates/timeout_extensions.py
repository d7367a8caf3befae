"""Predicts how far the pods of a node may extend its timeouts, so that a maintenance window can allow for that.

A drain or a reboot waits longer than its timeout, up to a cap, for pods that *declare* that they need more time, for
example with a long grace period or startup probe. That additional time is the *extension*.
"""

from collections.abc import Sequence

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.pods.controllers import read_controller
from kubectl_upgrade.facts.pods.declared_times import probe_seconds, run_seconds, stop_seconds
from kubectl_upgrade.facts.pods.read import UNFINISHED, moving_pod, must_move
from kubectl_upgrade.model.cluster.workloads import JOB, RUNNER, Controllers
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine
from kubectl_upgrade.workloads.evictions.holds import unfinished_work
from kubectl_upgrade.world import Json

# An extension may use this share of the time that a window has beyond a node's usual duration. The rest remains as the
# period in which the node can start.
_SPARE_SHARE = 0.75
# A drain's timeout covers pods that declare no more than this, such as those with the default grace period.
_ORDINARY_SECONDS = 120


def allowance(window: Window, usual_seconds: float, extension: float) -> int:
    """The part of an extension to allow for, so that a node can still start early in the window."""
    return int(min(extension, max(_SPARE_SHARE * (window.seconds - usual_seconds), 0)))


async def declared_extension(run: Run, stage: Stage, node: str) -> int:
    """The time that the node's pods may add to the stage's timeouts, up to their caps. 0 if it has no window."""
    steps: tuple[DrainNode | WaitMachine, ...] = (*stage.steps_of(DrainNode), *stage.steps_of(WaitMachine))
    extensible = [step for step in steps if step.cap_seconds > step.timeout_seconds]
    if stage.window is None or not extensible:
        return 0
    try:
        pods = await run.world.cluster.list("/api/v1/pods", fields=f"spec.nodeName={node},{UNFINISHED}")
        in_drain = await _drain_seconds(run, [pod for pod in pods if must_move(pod)])
    except ApiError:  # an estimate must not hold up the run that restores the only API server
        return 0
    after_boot = max((probe_seconds(pod) for pod in pods if not must_move(pod)), default=0)
    extension = 0
    for step in extensible:
        if isinstance(step, DrainNode):
            extension += min(in_drain, step.cap_seconds - step.timeout_seconds)
        elif after_boot > step.timeout_seconds:
            extension += min(after_boot, step.cap_seconds)
    return extension


async def _drain_seconds(run: Run, pods: Sequence[Json]) -> int:
    """Return the longest time that the pods declare for a drain, as the sum of its three phases.

    It waits for unfinished work such as Jobs, then evicts most pods, and evicts last those that cannot move.
    """
    most, last = 0, 0
    for pod in pods:
        seconds = max(stop_seconds(pod), probe_seconds(pod))
        if seconds <= _ORDINARY_SECONDS:
            continue
        if await run.replicas.immovable.cannot_move(moving_pod(pod, ())):
            last = max(last, seconds)
        else:
            most = max(most, seconds)
    return await _work_seconds(run, pods) + most + last


async def _work_seconds(run: Run, pods: Sequence[Json]) -> int:
    """The time until the last deadline of the pods that a drain would wait for. Any other pod is evicted at once."""
    longest, read = 0, dict[str, Controllers]()
    for raw in pods:
        pod = moving_pod(raw, ())
        if pod.kind in {JOB, RUNNER} and pod.workload not in read:
            read[pod.workload] = await read_controller(run.world.cluster, pod.kind, pod.namespace, pod.owner)
        controllers = read.get(pod.workload, Controllers())
        if (hold := unfinished_work(pod, controllers)) and hold.waits:
            longest = max(longest, run_seconds(raw, pod.workload_name, controllers, run.world.clock.now()))
    return longest
