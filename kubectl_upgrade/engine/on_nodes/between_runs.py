"""Runs actions on nodes while no run holds the lock. Their fence has lower priority than that of any run."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from kubectl_upgrade.engine.on_nodes.actions import ActionRunner, Attempt, Attend, newest_attempt, unit_stem
from kubectl_upgrade.engine.on_nodes.fences import require_identity
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, retry_ssh
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Fence, Machine, World

FENCE = Fence(run=PREPARE_RUN_ID, epoch=1, owner="0" * 16)


async def require_no_run(world: World) -> None:
    """Raise LockedError if a run holds the lock."""
    held = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    if held is not None:
        raise lock.locked(held)


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenNode:
    """A node on which our scripts and this fence are installed."""

    world: World
    machine: Machine
    command: str
    """the subcommand that is using the node"""
    before: Maybe[HostFacts]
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
        act = ActionRunner(
            nodes=self.world.nodes,
            clock=self.world.clock,
            machine=self.machine,
            fence=FENCE,
            id=step_id,
            last=self.last_attempt(step_id),
            progress=progress,
            command=self.command,
        )
        return await act(action, attend)


async def open_node(world: World, machine: Machine, ca_hash: str, command: str) -> OpenNode:
    """Verify the node's identity, then upload our scripts and fence it. Raises LockedError if a run has fenced it."""
    clock = world.clock
    await retry_ssh(clock, lambda: require_identity(world, machine, ca_hash))
    await retry_ssh(clock, lambda: world.nodes.install(machine))
    await retry_ssh(clock, lambda: world.nodes.raise_fence(machine, FENCE))
    before = (await probe_hosts(world.nodes, [machine], ("run",)))[machine.name]
    return OpenNode(world=world, machine=machine, command=command, before=before)


async def release_node(world: World, machine: Machine, notify: Callable[[str], None]) -> None:
    """Remove the fence and the scripts. Downloaded packages and images are kept for the upgrade."""
    try:
        await retry_ssh(world.clock, lambda: world.nodes.release(machine, FENCE))
    except UpgradeError as error:
        notify(f"{machine.name}: could not remove our scripts, so they remain until the upgrade: {error.message}")
