"""Stops a run before a drain if kube-scheduler has stopped working, because the evicted pods would stay Pending.

A scheduler can pass its health checks and still place no pod, so each drain asks it with a test pod.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.api_pod import sandbox_image, scheduled_pod
from kubectl_upgrade.engine.try_pod.pod_start import PodStarts
from kubectl_upgrade.engine.try_pod.scheduling import (
    BASELINE_SCHEDULING_SECONDS,
    NoPodError,
    PodScheduling,
    scheduler_message,
)
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import ApiError, NotFoundError, StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.try_pod import PodTest
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.traits import is_a
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.text.formatting import duration, visible

# after a restart, the scheduler has to win its election, fill its caches, and work through its queue
_SECONDS = 300
_POLL_SECONDS = 0.5
_LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"
# how many nodes are asked for their baseline if the journal has no evidence
_MOST_BASELINES = 10


@dataclass(slots=True)
class _Tests:
    """The tests of the scheduler in this apply. Drains that start together share one."""

    one_at_a_time: asyncio.Lock = field(default_factory=asyncio.Lock)
    passed: int = 0
    is_useless: bool = False
    """no test pod of this run was ever placed, as in a cluster that only has other schedulers"""


async def require_scheduler(drain: StepCall[Step]) -> None:
    """Raise StepError if the scheduler ignores a test pod, although it has placed one in this run."""
    run, tests = drain.run, drain.run.state(_Tests)
    has_test_pods = any(stage.has(is_a(TakePodBaseline, RebootStep)) for hop in run.plan.hops for stage in hop.stages)
    if run.plan.waives(TakePodBaseline.NAME) or not has_test_pods:
        return
    if drain.past.has_started_after(drain.planned):
        return  # an earlier apply has begun to change the node, and finishing it may be what repairs the scheduler
    passed_before = tests.passed
    async with tests.one_at_a_time:
        run.raise_if_stopped(str(drain.stage_target))
        if tests.passed > passed_before or tests.is_useless:
            return
        image = await sandbox_image(run, drain.node)
        if isinstance(image, Unknown):
            return
        # If the pod is refused or cannot be read, that says nothing about the scheduler.
        with suppress(NoPodError, ApiError):
            async with scheduled_pod(run, drain.node.name, image, None) as (scheduling, namespace):
                await _judge(drain, scheduling, namespace)


async def _judge(drain: StepCall[Step], scheduling: PodScheduling, namespace: str) -> None:
    """Wait for the scheduler to respond to the pod, and raise StepError if it does not.

    It only warns if the scheduler has not placed any test pod in this run, because the run is then not the cause.
    """
    run, tests = drain.run, drain.run.state(_Tests)
    if not await _responds(drain, scheduling, namespace, BASELINE_SCHEDULING_SECONDS):
        if not await _has_placed_a_pod(run):
            tests.is_useless = True
            run.note("warning: kube-scheduler has placed no test pod in this run, so evicted pods may stay Pending")
            return
        seconds = _SECONDS - BASELINE_SCHEDULING_SECONDS
        run.note(f"{drain.node.name}: waiting up to {duration(seconds)} for kube-scheduler before the drain")
        if not await _responds(drain, scheduling, namespace, seconds):
            # maxFailures does not apply, because every other drain would fail alike
            run.stop.ask("stopped because kube-scheduler does not work")
            raise StepError(
                f"{drain.node.name} was not drained, because its pods would stay Pending: kube-scheduler"
                f"{await _leader(run)} has ignored a test pod for {duration(_SECONDS)}, although it placed one "
                "earlier in this run",
                fix="repair kube-scheduler (`kubectl -n kube-system logs -l component=kube-scheduler` shows its "
                "errors), then run apply again",
            ).with_awaited(Awaited())
    tests.passed += 1


async def _responds(drain: StepCall[Step], scheduling: PodScheduling, namespace: str, seconds: int) -> bool:
    """Whether the scheduler places the pod in time, or says why it cannot. Raises ApiError if nobody can tell."""
    run = drain.run

    async def silence() -> str | None:
        run.raise_if_stopped(str(drain.stage_target))
        try:
            pod = await scheduling.read_pod(namespace)
        except NotFoundError:
            raise NoPodError("the pod was deleted before it was scheduled") from None
        if not pod["spec"].get("nodeName"):
            return None if scheduler_message(pod) else "it has not responded"
        await _record_placement(run)
        return None

    with suppress(StepError):
        await until(run.world.clock, "kube-scheduler", seconds, silence, every_seconds=_POLL_SECONDS, conclusive=True)
        return True
    return await silence() is None


async def _has_placed_a_pod(run: Run) -> bool:
    """Whether the scheduler has placed a test pod in this run.

    After a takeover the journal does not know, but the nodes still have the results of take-pod-baseline.
    """
    starts = run.state(PodStarts).by_node.values()
    if not run.history.has_placed_test_pod and not any(start.result in {"started", "failed"} for start in starts):
        hosts = await probe_hosts(run.world.nodes, list(run.machines.values())[:_MOST_BASELINES], ("pod-test",))
        pod_tests = (host.pod_test for host in hosts.values() if isinstance(host, HostFacts))
        if not any(isinstance(pod_test, PodTest) and pod_test.baseline for pod_test in pod_tests):
            return False
    await _record_placement(run)
    return True


async def _record_placement(run: Run) -> None:
    if not run.history.has_placed_test_pod:
        await run.history.record(journal_event.PodPlaced())


async def _leader(run: Run) -> str:
    """The host name in the scheduler's Lease, as a part of the error."""
    with suppress(ApiError):
        if holder := (await run.world.cluster.get(_LEASE))["spec"].get("holderIdentity"):
            return f" (last leader: {visible(holder.partition('_')[0])})"
    return ""
