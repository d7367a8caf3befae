"""Runs actions, our scripts on nodes, for the commands that work between runs, such as `prepare` and `backups`.

A node accepts an action only from the holder of its *fence*, a file there. These commands all share one fence, which
has lower priority than that of any run. Their actions take turns on a node, and the first command to finish removes the
fence, so the others may have to set it again.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from kubectl_upgrade.engine.remote.actions import (
    ActionRunner,
    Attempt,
    Attend,
    RecordsGoneError,
    newest_attempt,
    unit_stem,
)
from kubectl_upgrade.engine.remote.fences import require_identity
from kubectl_upgrade.engine.remote.load_guard import LoadGuard
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, retry_ssh
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import AccessError, LockedError, NodeBusyError, NodeUnreachableError, UpgradeError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Fence, Machine, World

FENCE = Fence(run=PREPARE_RUN_ID, epoch=1, owner="0" * 16)
# how often other commands may release a node during one call
_RELEASES = 5


async def require_no_run(world: World) -> None:
    """Raise LockedError if a run holds the lock."""
    held = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    if held is not None:
        raise lock.locked_error(held)


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenNode:
    """A node on which our scripts and this fence are installed."""

    world: World
    machine: Machine
    stop: Stop
    """of the command that is using the node"""
    guard: LoadGuard | None = None
    """for work that loads a control plane node"""
    before: HostFacts
    """records of earlier actions"""

    def last_attempt(self, step_id: StepId) -> Attempt | None:
        """The step's last attempt by an earlier command."""
        return newest_attempt(self.before, unit_stem(PREPARE_RUN_ID, step_id))

    async def act(
        self, step_id: StepId, action: Action, progress: Callable[[str], None], attend: Attend | None = None
    ) -> str:
        """Run an action and return its output.

        Raises StepError unless it exits 0, and LockedError if a run has fenced the node in the meantime.
        """
        runner = partial(
            ActionRunner,
            nodes=self.world.nodes,
            clock=self.world.clock,
            machine=self.machine,
            fence=FENCE,
            id=step_id,
            last=self.last_attempt(step_id),
            progress=progress,
            command=self.stop.command,
            stop=self.stop,
            preparatory=True,
        )
        if guard := self.guard:
            return await self.fenced(lambda: guard.run(runner(), action, attend))
        return await self.fenced(lambda: runner()(action, attend))

    async def fenced[T](self, call: Callable[[], Awaitable[T]]) -> T:
        """Make an idempotent call that needs the fence, and repeat it if another command has released the node."""
        for _ in range(_RELEASES):
            with suppress(LockedError, RecordsGoneError):
                return await call()
            await require_no_run(self.world)
            await _fence(self.world, self.machine)
        return await call()


async def _fence(world: World, machine: Machine) -> None:
    """Install the scripts on the node, and set the shared fence."""

    async def attempt() -> None:
        await world.nodes.install(machine)
        await world.nodes.raise_fence(machine, FENCE)

    try:
        await retry_ssh(world.clock, attempt)
    except NodeUnreachableError:
        raise
    except AccessError, LockedError:  # another command may have been removing the scripts at that moment
        await retry_ssh(world.clock, attempt)


async def open_node(
    world: World, machine: Machine, ca_hash: str, stop: Stop, guard: LoadGuard | None = None
) -> OpenNode:
    """Verify the node's identity, then upload our scripts and fence it. Raises LockedError if a run has fenced it."""
    await retry_ssh(world.clock, lambda: require_identity(world, machine, ca_hash))
    await _fence(world, machine)
    before = await probe_host(world.nodes, machine, "run")
    return OpenNode(world=world, machine=machine, stop=stop, guard=guard, before=before)


async def release_node(world: World, machine: Machine, notify: Callable[[str], None]) -> None:
    """Remove the fence and the scripts. Downloaded packages and images are kept for the upgrade."""
    try:
        await retry_ssh(world.clock, lambda: world.nodes.release(machine, FENCE))
    except NodeBusyError, LockedError:
        return  # another command is using the node, or has just released it
    except UpgradeError as error:
        notify(f"{machine.name}: could not remove our scripts, so they remain until the upgrade: {error.message}")
