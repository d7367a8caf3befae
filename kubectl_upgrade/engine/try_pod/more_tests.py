"""Runs additional test pods after the stage with take-pod-baseline, but only before the run's first change."""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.remote.fences import fence_node
from kubectl_upgrade.engine.remote.step_journal import StepJournal, StepResult
from kubectl_upgrade.engine.resume.past_actions import PastActions
from kubectl_upgrade.engine.run_state.retry import run_limited, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.api_pod import sandbox_image, scheduled_pod
from kubectl_upgrade.engine.try_pod.in_run import run_pod_baseline
from kubectl_upgrade.engine.try_pod.pod_start import PodStart, PodStarts, read_start
from kubectl_upgrade.engine.try_pod.scheduling import (
    BASELINE_SCHEDULING_SECONDS,
    NoPodError,
    PodScheduling,
    UnschedulableError,
)
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import AccessError, StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.try_pod import PodTest
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import PARALLEL
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import WholeCluster, machine
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.text.formatting import several

# a control plane gets only one pod, and the client does not know how slow the machine is
_START_SECONDS = 180


async def check_earlier_baselines(run: Run, nodes: Sequence[StageTarget]) -> None:
    """Read the baselines of earlier applies, and repeat those that failed: the cause may have been repaired since."""
    starts, history = run.state(PodStarts).by_node, run.history
    begun = (node for node in nodes if str(node) in history.targets_begun or str(node) in history.targets_done)
    earlier = [node for node in begun if node.target.name not in starts and str(node) not in history.left]
    if not earlier:
        return
    run.note(f"reading the test pod's baseline on {several(len(earlier), 'node')}")
    machines = [machine(node.target) for node in earlier if not isinstance(node.target, WholeCluster)]
    for name, host in (await probe_hosts(run.world.nodes, machines, ("pod-test",))).items():
        if not isinstance(host, HostFacts) or not isinstance(host.pod_test, PodTest):
            starts[name] = PodStart("untested")
        elif host.pod_test.baseline is not None and not host.pod_test.baseline.network_error:
            starts[name] = PodStart("started")
    failed = [node for node in earlier if node.target.name not in starts]
    await run_limited(partial(take_baseline, run), failed, earlier[0].stage.workers_at_once or PARALLEL)


async def take_baseline(run: Run, node: StageTarget) -> None:
    """Run take-pod-baseline on a node, even if that step is done. If it cannot run, the result stays as it was."""
    run.raise_if_stopped()
    planned = next(step for step in node.stage.steps if isinstance(step.step, TakePodBaseline))
    call = StepCall[TakePodBaseline](PastActions(run, node), planned)

    async def work() -> StepResult:
        await fence_node(run, call.node)
        call.past.found = (await probe_hosts(run.world.nodes, [machine(call.node)], ("run",)))[call.node.name]
        if not isinstance(call.past.found, HostFacts):
            raise StepError(call.past.found.reason)
        await run_pod_baseline(call)
        return StepResult(call.recorded)

    if str(node) not in run.history.targets_begun:
        # so that the end of the run removes the fence
        await run.history.record(journal_event.TargetBegins(str(node)))
    try:
        await StepJournal.of(run).run(call.id, call.step.TITLE, work, None)
    except (AccessError, StepError) as error:
        run.note(f"warning: could not run a test pod on {call.node.name}: {error.message}")


async def try_control_plane(run: Run, node: ControlPlane) -> None:
    """Start a test pod on a control plane that takes evicted pods. It needs no baseline, so the API is enough."""
    image = await sandbox_image(run, node)
    if isinstance(image, Unknown):
        return
    run.note(f"{node.name} will receive evicted pods: waiting up to {_START_SECONDS} s for a test pod there")
    try:
        async with scheduled_pod(run, node.name, image, BASELINE_SCHEDULING_SECONDS) as (scheduling, namespace):
            start = await _await_start(run, scheduling, namespace)
    except (NoPodError, UnschedulableError) as error:
        start = PodStart.prevented_by(error)
    run.state(PodStarts).by_node[node.name] = start


async def _await_start(run: Run, scheduling: PodScheduling, namespace: str) -> PodStart:
    start = PodStart("untested")

    async def is_decided() -> str | None:
        nonlocal start
        run.raise_if_stopped()
        start = await read_start(scheduling, namespace, f"the pod has not started within {_START_SECONDS} s")
        return start.why if start.result == "failed" else None

    with suppress(StepError):
        await until(run.world.clock, "the test pod", _START_SECONDS, is_decided, conclusive=True)
    return start
