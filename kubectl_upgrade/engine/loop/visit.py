"""A `Visit` is the work of one apply on one target of a stage: it connects to the node, runs steps, and times them.

The first steps of a stage do not disrupt a node, so it may *prepare ahead*: run them while it waits for its turn.
Before any step, the client checks two guards against other clients. The *lock* is a Lease in the cluster, and the
*fence* is a file on the node that names the only client that may change it.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

from kubectl_upgrade.engine.gates.gate import may_prepare_ahead
from kubectl_upgrade.engine.loop.step import do_step
from kubectl_upgrade.engine.remote.fences import fence_node, remove_late_fence, was_unused
from kubectl_upgrade.engine.remote.reboots import if_lost
from kubectl_upgrade.engine.resume.evidence import read_phase
from kubectl_upgrade.engine.resume.past_actions import PROOFS, PastActions
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.published_progress import progress_of
from kubectl_upgrade.engine.run_state.retry import retry_ssh
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import LockedError, NodeUnreachableError, StepError, UpgradeError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.node_records import NOTHING_RAN
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.planfile.stages.restart_steps import steps_of_restart
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import NodeTarget, WholeCluster, Worker, machine


@dataclass(slots=True)
class Stopwatch:
    """Adds up the time of several blocks."""

    seconds: float = 0

    @contextmanager
    def running(self, run: Run) -> Iterator[None]:
        began = run.world.clock.monotonic()
        yield
        self.seconds += run.world.clock.monotonic() - began


@dataclass(slots=True)
class Visit:
    """The work of one apply on one target of a stage."""

    past: PastActions
    """the run, the target, and the actions that earlier applies have run on it"""
    phase: Phase
    """the phase in which this apply found the target"""
    is_prepared: bool = False
    error: UpgradeError | None = None
    """why it could not prepare ahead"""
    at_gate: Stopwatch = field(default_factory=Stopwatch)
    outside_steps: Stopwatch = field(default_factory=Stopwatch)
    """the engine's own overhead, before and between the steps"""

    @staticmethod
    async def of(run: Run, stage_target: StageTarget) -> Visit:
        return Visit(PastActions(run, stage_target), await read_phase(run, stage_target))

    async def prepare_ahead(self) -> None:
        """Prepare before the target's turn, if it may."""
        run, stage_target = self.past.run, self.past.stage_target
        if self.is_prepared or self.error:
            return
        if not await may_prepare_ahead(run, stage_target, self.phase):
            return
        try:
            await self.connect(name_in_lock=False)
            await self.prepare()
        except UpgradeError as error:
            # Keep it for the target's turn. Stopping now would leave other nodes drained, and ignore maxFailures.
            self.error = error

    async def connect(self, *, name_in_lock: bool = True) -> None:
        """Fence the node, read what has run on it, and confirm the lock. `name_in_lock` shows the node in `status`."""
        run, stage_target = self.past.run, self.past.stage_target
        run.raise_if_stopped(str(stage_target))
        with self.outside_steps.running(run):
            if not self.is_prepared:
                await run.history.record(journal_event.TargetBegins(str(stage_target)))
            if not isinstance(stage_target.target, WholeCluster):
                self.past.found = await self._fence_and_read(run, stage_target.target)
            await _confirm_lock(run, stage_target, name_in_lock=name_in_lock)

    async def prepare(self) -> None:
        """Run the steps that may precede the target's turn, unless that is done."""
        if not self.is_prepared:
            await self.run_steps(self.past.stage_target.stage.steps_ahead)
            self.is_prepared = True

    async def run_steps(
        self, steps: Sequence[PlannedStep], do: Callable[[PastActions, PlannedStep], Awaitable[float]] = do_step
    ) -> None:
        """Run each step with `do`, which returns its duration. A stop request raises StoppedError between two."""
        run, stage_target = self.past.run, self.past.stage_target
        name, restart = stage_target.target.name, steps_of_restart(stage_target.stage)
        with self.outside_steps.running(run):
            try:
                for planned in steps:
                    if planned not in restart:
                        run.stop.restarting.discard(name)
                    run.raise_if_stopped(str(stage_target), name)
                    if planned in restart:
                        run.stop.restarting.add(name)
                    # The stopwatch runs during the whole loop, so the time of the step itself is subtracted.
                    self.outside_steps.seconds -= await do(self.past, planned)
            finally:
                run.stop.restarting.discard(name)

    async def record_done(self) -> None:
        """Record that all steps are done, with the time that was spent outside them."""
        gate, between = round(self.at_gate.seconds, 3), round(self.outside_steps.seconds, 3)
        await self.past.run.history.record(
            journal_event.TargetDone(str(self.past.stage_target), gate=gate, between=between)
        )

    async def _fence_and_read(self, run: Run, target: NodeTarget) -> HostFacts:
        """Fence the node, and read only as much as is needed to tell which steps are already done."""
        has_no_actions = await _fence(run, target)
        if self.phase is not Phase.UNTOUCHED or not was_unused(run, target):
            # An earlier apply may have run steps here, so read the facts that prove their effects.
            return await _read_node(run, target, PROOFS)
        if has_no_actions:
            return HostFacts(run=NOTHING_RAN)
        # Only this apply has used the node, so it is enough to know that it still responds.
        return await _read_node(run, target, ("run",))


async def _fence(run: Run, target: NodeTarget) -> bool:
    """Fence the node, and return whether it has just reported that no action has run on it."""
    try:
        return await fence_node(run, target)
    except NodeUnreachableError as error:
        fix = f"{error.fix}; {await if_lost(run, target)}"
        raise NodeUnreachableError(f"{target.name} is unreachable: {error.message}", fix) from error


async def _read_node(run: Run, target: NodeTarget, facts: Sequence[str]) -> HostFacts:
    """Read what earlier applies left on the node. This retries, because the node may be booting."""

    async def ask() -> HostFacts:
        hosts = await probe_hosts(run.world.nodes, [machine(target)], facts)
        host = hosts[target.name]
        if isinstance(host, Unknown):
            raise NodeUnreachableError(host.reason)
        return host

    try:
        return await retry_ssh(run.world.clock, ask)
    except NodeUnreachableError as error:
        fix = f"run apply again when it is reachable; {await if_lost(run, target)}"
        raise StepError(f"{target.name} is unreachable: {error.message}", fix) from error


async def _confirm_lock(run: Run, stage_target: StageTarget, *, name_in_lock: bool) -> None:
    """Raise LockedError if another client has taken the lock, after removing the fence just set on a worker."""
    try:
        if name_in_lock:
            await run.api(lambda: lock.note_step(run.world.cluster, run.fence, str(stage_target), progress_of(run)))
        else:
            await run.api(lambda: lock.require(run.world.cluster, run.fence))
    except LockedError:
        if isinstance(stage_target.target, Worker):
            await remove_late_fence(run, stage_target.target)
        raise
