"""Checks etcd once for both the waits after a control plane's restart and the gate of the next control plane.

Each of them requires three successes in a row. They count the same series instead of starting one each.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.retry import GOOD_ANSWERS
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.draining.drain import UncordonNode
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd

# Enough for kubeadm to find a node up to date, but not for it to restart a static pod.
_RECENT_SECONDS = 20.0
# After any other step, such as a hook, the next gate starts a series of its own.
_UNEVENTFUL = (UncordonNode, KubeadmApply, KubeadmNode, UnmarkNode)


@dataclass(slots=True)
class _Series:
    """The checks of etcd and all API servers that have succeeded since the last restart."""

    ahead: int = 0
    """the consecutive successful checks that wait-control-plane has made for the wait-etcd that follows it"""
    settled_at: float = float("-inf")
    """when wait-etcd last succeeded, by the monotonic clock"""


async def wait_for_control_plane(call: StepCall[WaitControlPlane]) -> None:
    """Run wait-control-plane. If wait-etcd is the next step, each successful poll also makes that step's check."""
    series = call.run.state(_Series)
    context = step_context(call.run, call.target, call.id)
    following = next(_following(call), None)
    own = call.step.condition(context)
    series.ahead, series.settled_at = 0, float("-inf")

    async def with_etcd(etcd: WaitEtcd) -> str | None:
        # successes from before the node was ready would say nothing about its new components
        successes, series.ahead = series.ahead, 0
        missing = await own()
        if missing is None and await etcd.missing(context, apiserver_ready_on=context.node.name) is None:
            series.ahead = successes + 1
        return missing

    await call.step.wait(context, partial(with_etcd, following) if isinstance(following, WaitEtcd) else own)


async def wait_for_etcd(call: StepCall[WaitEtcd]) -> None:
    """Run wait-etcd, unless the previous step has already seen it succeed often enough."""
    series = call.run.state(_Series)
    successes, series.ahead = series.ahead, 0
    if successes < GOOD_ANSWERS:
        await call.step.run(step_context(call.run, call.target, call.id))
    if all(isinstance(step, _UNEVENTFUL) for step in _following(call)):
        series.settled_at = call.run.world.clock.monotonic()


def _following(call: StepCall[Step]) -> Iterator[Step]:
    steps = call.stage_target.stage.steps
    return (planned.step for planned in steps[steps.index(call.planned) + 1 :])


def has_just_settled(run: Run) -> bool:
    """Whether wait-etcd has only just succeeded, so that the next control plane's gate needs only one more success.

    This resets the state, so it returns True at most once for each such wait.
    """
    series = run.state(_Series)
    settled_at, series.settled_at = series.settled_at, float("-inf")
    return run.world.clock.monotonic() - settled_at < _RECENT_SECONDS
