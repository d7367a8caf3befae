"""One execution of a repair: its journal, its fences, and the actions on its nodes.

The fences on the control planes are the only lock, and the nodes' records say which steps are done.
"""

from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.remote.actions import ActionRunner, Attempt, Attend, StillRuns, newest_attempt, unit_stem
from kubectl_upgrade.engine.remote.fences import require_identity
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.events import Note, StepSays
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import ApplyOptions
from kubectl_upgrade.facts.hosts import runs
from kubectl_upgrade.model import journal_event
from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError, StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.records import NOTHING_RAN, RunRecord
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.repair.plan import HOP, RepairNode, RepairPlan
from kubectl_upgrade.repair.steps import LIMIT_SECONDS, STEPS
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Fence, Machine, World

# how long an action of a suspended upgrade may continue before the repair stops it
_SUSPENDED_SECONDS = 120
_WAIT_SECONDS = 30


async def read_record(world: World, machine: Machine) -> RunRecord:
    """A node's fence and actions. Raises AccessError if they cannot be read."""
    record = runs.run((await world.nodes.probe(machine, ["run"]))["run"])
    if isinstance(record, Unknown):
        raise AccessError(f"cannot read which actions have run on {machine.name}: {record.reason}", fix="try again")
    return record


async def await_record(world: World, node: RepairNode) -> RunRecord:
    """Like `read_record`, but wait for a node that is rebooting."""
    try:
        return await retry_ssh(world.clock, partial(read_record, world, node.machine))
    except NodeUnreachableError as error:
        error.add_note(f"if {node.name} does not come back, create a new plan: {PLAN_REPAIR}")
        raise


@dataclass(slots=True)
class RepairRun:
    """What the steps of one `apply` share."""

    world: World
    plan: RepairPlan
    history: History
    options: ApplyOptions
    records: dict[str, RunRecord] = field(default_factory=dict)
    """by node, from before this apply's first step"""
    changed: bool = False
    """this apply has started a step that changes the cluster"""

    @property
    def fence(self) -> Fence:
        journal = self.history.journal
        return Fence(journal.run, self.history.epoch, lock.owner(journal.nonce))

    def note(self, line: str) -> None:
        self.options.watch(Note(line))

    def attempt(self, step_id: StepId) -> Attempt | None:
        """The step's last attempt by an earlier apply."""
        host = HostFacts(run=self.records.get(step_id.target, NOTHING_RAN))
        return newest_attempt(host, unit_stem(self.fence.run, step_id))

    def has_changed(self, first_stage: int = 0) -> bool:
        """Has an earlier apply started to change a control plane, in this stage or a later one?"""
        return any(
            self.attempt(StepId(HOP, stage.stage, node.name, step))
            for stage in self.plan.stages[first_stage:]
            for step in stage.steps
            for node in self.plan.control_planes
            if STEPS[step].changes
        )

    async def read(self, node: RepairNode) -> None:
        self.records[node.name] = await await_record(self.world, node)

    async def upload(self, node: RepairNode) -> None:
        """Verify the node's identity, and install the scripts."""
        world = self.world
        await retry_ssh(world.clock, partial(require_identity, world, node.machine, self.plan.cluster.ca_hash))
        await retry_ssh(world.clock, partial(world.nodes.install, node.machine))

    async def raise_fence(self, node: RepairNode) -> None:
        await retry_ssh(self.world.clock, partial(self.world.nodes.raise_fence, node.machine, self.fence))

    async def await_idle(self, node: RepairNode) -> None:
        """Wait for an action that is still running on a fenced node, and read the node's records."""
        clock = self.world.clock
        await self.read(node)
        for unit in self.records[node.name].units:
            if unit.state != "running":
                continue
            own = unit.unit.startswith(f"upgrade-cp-{self.fence.run[:8]}-")
            end = clock.monotonic() + (LIMIT_SECONDS if own else _SUSPENDED_SECONDS)
            limit = "" if own else f" of another run, which is stopped after {_SUSPENDED_SECONDS} s"
            self.note(f"{node.name}: waiting for the action {' '.join(unit.action[:1])}{limit}")
            wait = partial(self.world.nodes.wait, node.machine, unit.unit, _WAIT_SECONDS)
            while (await retry_ssh(clock, wait)).state == "running" and clock.monotonic() < end:
                pass
            await self.read(node)

    async def act(self, step_id: StepId, action: Action, attend: Attend | None = None) -> str:
        """Run an action, and return its output."""
        runner = ActionRunner(
            nodes=self.world.nodes,
            clock=self.world.clock,
            machine=self.plan.nodes[step_id.target].machine,
            fence=self.fence,
            id=step_id,
            last=self.attempt(step_id),
            progress=lambda line: self.options.watch(StepSays(step_id, line)),
        )
        return await runner(action, attend)

    async def send(self, node: str, message: bytes, still_runs: StillRuns) -> bytes:
        """Send a message to the node's action as soon as it listens. The reply is empty if the action ends first."""
        while True:
            with suppress(NodeUnreachableError):
                reply = await self.world.nodes.ask(self.plan.nodes[node].machine, self.fence, message)
                if reply is not None:
                    return reply
            if not await still_runs():
                return b""

    async def earlier_output(self, step_id: StepId) -> str | None:
        """What the step printed, if an earlier apply has completed it."""
        attempt = self.attempt(step_id)
        if attempt is None or attempt.exit_code != 0:
            return None
        unit = f"{unit_stem(self.fence.run, step_id)}-{attempt.number}"
        wait = partial(self.world.nodes.wait, self.plan.nodes[step_id.target].machine, unit, 0)
        return (await retry_ssh(self.world.clock, wait)).output

    async def end(self, how: str) -> None:
        """Remove the fences and close the run. `how`: `done`, `aborted`, or empty if it has changed nothing."""
        if how == "aborted":
            await run_limited(self._require_idle, self.plan.nodes.values())
        if how:
            await self.history.record(journal_event.RunEnding(how))
        for nodes in (self.plan.workers, self.plan.control_planes):
            await run_limited(self._release, nodes)
        await self.history.record(journal_event.RunEnds(""))
        await self.history.journal.finish()

    async def _require_idle(self, node: RepairNode) -> None:
        try:
            record = await read_record(self.world, node.machine)
        except NodeUnreachableError:
            return
        for unit in record.units:
            if unit.state == "running" and unit.unit.startswith(f"upgrade-cp-{self.fence.run[:8]}-"):
                raise StepError(
                    f"the repair {self.fence.run[:8]} is still running {' '.join(unit.action[:1])} on {node.name}",
                    fix=f"wait for it, or run `systemctl stop {unit.unit}` there; then run this command again",
                )

    async def _release(self, node: RepairNode) -> None:
        async def release() -> None:
            if (await read_record(self.world, node.machine)).run == self.fence.run:
                await self.world.nodes.release(node.machine, self.fence)

        try:
            # a node that this apply has reached may be rebooting; any other one may be lost
            await (retry_ssh(self.world.clock, release) if node.name in self.records else release())
        except NodeUnreachableError as error:
            self.note(
                f"{node.name} may still have this repair's fence: {error.message}. "
                f"If it comes back, run: kubectl upgrade-cp abort --run {self.fence.run[:8]} PLAN"
            )
