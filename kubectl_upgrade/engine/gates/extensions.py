"""Predicts how far the pods of a node may extend its timeouts, so that a maintenance window can allow for that."""

from collections.abc import Sequence

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.controllers import read_controller
from kubectl_upgrade.facts.declared_times import probe_seconds, run_seconds, stop_seconds
from kubectl_upgrade.facts.pods import UNFINISHED, moving_pod, must_move
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.window import Window
from kubectl_upgrade.model.workloads import JOB, RUNNER, Controllers
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.workloads.holds import unfinished_work
from kubectl_upgrade.world import Json

# of the time that a window has beyond the usual estimate. The rest is the time in which the node can start
_SPARE_SHARE = 0.75


def allowance(window: Window, usual_seconds: float, extension: float) -> int:
    """The part of an extension to allow for, so that a node can still start early in the window."""
    return int(min(extension, max(_SPARE_SHARE * (window.seconds - usual_seconds), 0)))


async def declared_extension(run: Run, stage: Stage, node: str) -> int:
    """The total of the waits that the node's pods extend, each up to its cap. 0 if the stage has no window."""
    steps: tuple[DrainNode | WaitMachine, ...] = (*stage.steps_of(DrainNode), *stage.steps_of(WaitMachine))
    extensible = [step for step in steps if step.cap_seconds > step.timeout_seconds]
    if stage.window is None or not extensible:
        return 0
    try:
        pods = await run.world.cluster.list("/api/v1/pods", fields=f"spec.nodeName={node},{UNFINISHED}")
        in_drain = [await _work_seconds(run, pods)]
    except ApiError:  # an estimate must not hold up the run that restores the only API server
        return 0
    in_drain += [read(pod) for pod in pods if must_move(pod) for read in (stop_seconds, probe_seconds)]
    after_boot = [probe_seconds(pod) for pod in pods if not must_move(pod)]
    declared = ((step, max(in_drain if isinstance(step, DrainNode) else after_boot, default=0)) for step in extensible)
    return sum(min(seconds, step.cap_seconds) for step, seconds in declared if seconds > step.timeout_seconds)


async def _work_seconds(run: Run, pods: Sequence[Json]) -> int:
    """The time until the last deadline of the pods that a drain would wait for. Any other pod is evicted at once."""
    longest, read = 0, dict[str, Controllers]()
    for raw in filter(must_move, pods):
        pod = moving_pod(raw, ())
        if pod.kind in {JOB, RUNNER} and pod.workload not in read:
            read[pod.workload] = await read_controller(run.world.cluster, pod.kind, pod.namespace, pod.owner)
        controllers = read.get(pod.workload, Controllers())
        if (hold := unfinished_work(pod, controllers)) and hold.waits:
            longest = max(longest, run_seconds(raw, pod.workload_name, controllers, run.world.clock.now()))
    return longest
