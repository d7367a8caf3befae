"""Runs a *soak*: a wait after a stage, in which faults can show before more nodes are changed.

It also counts the application pods that the stage's workers run meanwhile. A drain empties a node and nothing moves
pods back, so a soak may test no application at all.
"""

from collections.abc import Sequence
from functools import partial

from kubectl_upgrade.engine.health.health_gate import observe_health
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.workloads.replicas import instance

_SLICE_SECONDS = 5.0
# the pods of Jobs come and go, so one count at the end would miss them
_COUNT_EVERY_SECONDS = 60


async def soak(run: Run, hop: Hop, stage: Stage, seconds: int) -> journal_event.Soaked | None:
    """Wait, and record what was exercised; None for a stage without workers. After a stop, the soak starts again."""
    clock, history = run.world.clock, run.history
    upgraded = history.targets_done - history.left
    workers = (target for target in targets_of(run.plan, hop, stage) if isinstance(target, Worker))
    nodes = [worker.name for worker in workers if str(StageTarget(hop, stage, worker)) in upgraded]
    run.note(f"{stage.stage} is done; soaking for {seconds} s")
    pods: set[str] = set()
    count_at, end = clock.monotonic(), clock.monotonic() + seconds
    while (left := end - clock.monotonic()) > 0:
        run.raise_if_stopped("soaking")
        if clock.monotonic() >= count_at:
            pods |= await _application_pods(run, nodes)
            count_at = clock.monotonic() + _COUNT_EVERY_SECONDS
        await clock.sleep(min(left, _SLICE_SECONDS))
        await observe_health(run)
    if not nodes:
        return None
    pods |= await _application_pods(run, nodes)
    soaked = journal_event.Soaked(str(hop.id_of(stage)), nodes=nodes, pods=len(pods), seconds=seconds)
    await history.record(soaked)
    run.note(f"{stage.stage}: {describe_soak(soaked)}")
    return soaked


def describe_soak(soaked: journal_event.Soaked) -> str:
    """What a soak has tested."""
    pods = several(soaked.pods, "application pod") if soaked.pods else "no application pod"
    return f"the soak has exercised {pods} on {some_of(soaked.nodes)}"


async def _application_pods(run: Run, nodes: Sequence[str]) -> set[str]:
    """The uids of the Ready pods on these nodes, except for DaemonSet pods, static pods and those in kube-system."""
    uids = set()
    for name in nodes:
        state = await run.api(partial(run.health.node, name, ()))
        if state is None:
            continue
        now = run.world.clock.now().timestamp()
        for raw in state.pods:
            pod = instance(raw, now)
            if pod and pod.ready and not pod.workload.is_per_node and pod.workload.namespace != "kube-system":
                uids.add(pod.uid)
    return uids
