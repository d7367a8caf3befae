"""Recognizes workers that somebody else is retiring, so that the run waits for them to leave instead of stopping."""

from collections.abc import Awaitable, Callable, Collection, Iterable
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.resume.evidence import disrupted_since
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.health import NODE, Health
from kubectl_upgrade.world.polling import Polls

_POLL_SECONDS = 5.0


@dataclass(slots=True)
class WatchedNodes:
    """What this apply has seen of the Nodes."""

    seen: set[str] = field(default_factory=set)
    failed: set[str] = field(default_factory=set)
    """NotReady before anybody cordoned them. A later cordon is a reaction to the failure"""
    leaving: set[str] = field(default_factory=set)
    """cordoned by somebody else during the run, before they failed"""


def watch_nodes(run: Run, nodes: Iterable[NodeObject]) -> None:
    """Learn from a list of Nodes."""
    for node in nodes:
        by_others = node.cordoned and not node.is_cordoned_by(run.short_id)
        _watch(run, node.name, ready=node.ready, cordoned_by_others=by_others)


def watch_health(run: Run, health: Health) -> None:
    """Learn from the Nodes of a comparison."""
    for workload, (node, *_) in health.instances.items():
        if workload.kind == NODE:
            _watch(run, node.node, ready=node.ready, cordoned_by_others=node.node in health.cordoned_by_others)


def _watch(run: Run, name: str, *, ready: bool, cordoned_by_others: bool) -> None:
    watched, baseline = run.state(WatchedNodes), run.replicas.baseline
    watched.seen.add(name)
    if ready:
        watched.failed.discard(name)
    if cordoned_by_others and baseline and name not in baseline.cordoned and name not in watched.failed:
        watched.leaving.add(name)
        return
    watched.leaving.discard(name)
    if not ready:
        watched.failed.add(name)


async def wait_while_leaving(
    run: Run, wait: Callable[[int], Awaitable[object]], seconds: int, down: Callable[[], Collection[str]]
) -> None:
    """Wait for `seconds`. If only leaving workers are `down` by then, continue for the plan's recoveryLimitSeconds."""
    try:
        await wait(seconds)
    except StepError:
        if not (down() and run.state(WatchedNodes).leaving.issuperset(down())):
            raise
        run.note(f"waiting for {some_of(sorted(down()))} to leave the cluster: cordoned by somebody else, and down")
        await wait(run.plan.recovery_limit_seconds)


async def wait_if_leaving(run: Run, name: str) -> None:
    """Give a worker that has failed in its turn the time to leave, unless the run may be why it is down."""
    if name in run.state(WatchedNodes).leaving and not disrupted_since(run, name, also_if_done=True):
        await wait_while_not_ready(run, name, run.plan.recovery_limit_seconds)


async def wait_while_not_ready(run: Run, name: str, seconds: int) -> bool:
    """Wait for a Node that is NotReady. Returns whether it has been deleted, or has become Ready during the wait."""
    async for again in Polls(run.world.clock, _POLL_SECONDS, seconds):
        node = await run.api(partial(read_node, run.world.cluster, name))
        if node is None or node.ready:
            return node is None or again > 0
        if not again:
            run.note(f"{name} is NotReady; waiting up to {seconds} s for it to come back or leave the cluster")
        if run.stop.reason:
            break
    return False
