"""Does the work of a repair on its nodes: fences them, runs their actions, and releases them at the end.

A repair cannot rely on the API, so it holds no Lease. Its only lock is its fence, a file on each node that names the
one run that may start actions there. Each action runs as a systemd unit whose exit code the node records, and those
records tell a resumed repair which steps are done. `repair/execution/apply.py` decides the order of the calls.
"""

from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.remote.actions import (
    ActionRunner,
    Attempt,
    Attend,
    StillRuns,
    newest_attempt,
    unit_prefix,
    unit_stem,
)
from kubectl_upgrade.engine.remote.fences import require_identity
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.events import Note, StepSays
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import ApplyOptions
from kubectl_upgrade.facts.hosts import runs
from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError, StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.node_records import NOTHING_RAN, RunRecord, UnitRecord
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.repair.plans.plan import HOP, RepairNode, RepairPlan
from kubectl_upgrade.repair.plans.steps import LIMIT_SECONDS, STEPS
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Fence, Machine, World

# how long to wait for an action of another run, such as the upgrade that broke the cluster; the repair then stops it
_OTHER_RUN_SECONDS = 120
# how long one request waits for an action to end
_WAIT_SECONDS = 30


async def read_record(world: World, machine: Machine) -> RunRecord:
    """Read which run has fenced a node, and which actions have run there. Raises AccessError on failure."""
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


def _action_name(unit: UnitRecord) -> str:
    return unit.action[0] if unit.action else ""


@dataclass(slots=True)
class RepairRun:
    """A repair, as one invocation of `apply` or `abort` sees it.

    A repair can be resumed, so "earlier" refers to previous invocations for the same repair, and "now" to this one.
    """

    world: World
    plan: RepairPlan
    history: History
    options: ApplyOptions
    records: dict[str, RunRecord] = field(default_factory=dict)
    """each node's fence and actions, as `load_record` read them before this invocation ran a step there"""
    changed_now: bool = False
    """whether this invocation has started a step that changes the cluster"""

    @property
    def fence(self) -> Fence:
        """What identifies this repair and this client to a node."""
        journal = self.history.journal
        return Fence(journal.run, self.history.epoch, lock.owner(journal.nonce))

    def note(self, line: str) -> None:
        """Print a line for the operator."""
        self.options.watch(Note(line))

    def earlier_attempt(self, step_id: StepId) -> Attempt | None:
        """The step's last attempt according to `records`; None if no earlier invocation has started it."""
        host = HostFacts(run=self.records.get(step_id.target, NOTHING_RAN))
        return newest_attempt(host, unit_stem(self.fence.run, step_id))

    def changed_earlier(self, first_stage: int = 0) -> bool:
        """Whether an earlier invocation has started to change a control plane node, in `first_stage` or after it."""
        return any(
            self.earlier_attempt(StepId(HOP, stage.stage, node.name, step))
            for stage in self.plan.stages[first_stage:]
            for step in stage.steps
            for node in self.plan.control_planes
            if STEPS[step].changes
        )

    async def load_record(self, node: RepairNode) -> None:
        """Read the node's fence and actions into `records`."""
        self.records[node.name] = await await_record(self.world, node)

    async def install_scripts(self, node: RepairNode) -> None:
        """Verify the node's identity, and install the scripts."""
        world = self.world
        await retry_ssh(world.clock, partial(require_identity, world, node.machine, self.plan.cluster.ca_hash))
        await retry_ssh(world.clock, partial(world.nodes.install, node.machine))

    async def raise_fence(self, node: RepairNode) -> None:
        """Lock the node for this repair, so that no other run can start an action there."""
        await retry_ssh(self.world.clock, partial(self.world.nodes.raise_fence, node.machine, self.fence))

    async def await_idle(self, node: RepairNode) -> None:
        """Wait for the actions that are still running on a fenced node, and load its record with their results."""
        await self.load_record(node)
        for unit in self.records[node.name].units:
            if unit.state == "running":
                await self._await_unit(node, unit)
                await self.load_record(node)

    async def _await_unit(self, node: RepairNode, unit: UnitRecord) -> None:
        clock, is_own = self.world.clock, self._is_own(unit)
        deadline = clock.monotonic() + (LIMIT_SECONDS if is_own else _OTHER_RUN_SECONDS)
        whose = "" if is_own else f" of another run, which is stopped after {_OTHER_RUN_SECONDS} s"
        self.note(f"{node.name}: waiting for the action {_action_name(unit)}{whose}")
        wait_on_node = partial(self.world.nodes.wait, node.machine, unit.unit, _WAIT_SECONDS)
        while (await retry_ssh(clock, wait_on_node)).state == "running" and clock.monotonic() < deadline:
            pass  # the request itself waits, so there is no pause

    def _is_own(self, unit: UnitRecord) -> bool:
        return unit.unit.startswith(unit_prefix(self.fence.run))

    async def run_action(self, step_id: StepId, action: Action, attend: Attend | None = None) -> str:
        """Run a step's action, or attach to it if it still runs, and return its output.

        `attend` runs on the client meanwhile, and can talk to the action with `send`.
        """
        runner = ActionRunner(
            nodes=self.world.nodes,
            clock=self.world.clock,
            machine=self.plan.nodes[step_id.target].machine,
            fence=self.fence,
            id=step_id,
            last=self.earlier_attempt(step_id),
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
        """What the step printed, if an earlier invocation has completed it; otherwise None."""
        attempt = self.earlier_attempt(step_id)
        if attempt is None or attempt.exit_code != 0:
            return None
        unit = f"{unit_stem(self.fence.run, step_id)}-{attempt.number}"
        wait = partial(self.world.nodes.wait, self.plan.nodes[step_id.target].machine, unit, 0)
        return (await retry_ssh(self.world.clock, wait)).output

    async def end(self, how: str) -> None:
        """Record the repair as `done` or `aborted`, and close it. It cannot be aborted while an action runs."""
        if how == "aborted":
            await run_limited(self._require_idle, self.plan.nodes.values())
        await self.history.record(journal_event.RunEnding(how))
        await self.close()

    async def close(self) -> None:
        """Remove the fences and finish the journal. Use this without `end` only if the repair has changed nothing."""
        for nodes in (self.plan.workers, self.plan.control_planes):
            await run_limited(self._release, nodes)
        await self.history.record(journal_event.RunEnds(""))
        await self.history.journal.finish()

    async def _require_idle(self, node: RepairNode) -> None:
        """Raise StepError if an action of this repair is running on the node. An unreachable node passes."""
        try:
            record = await read_record(self.world, node.machine)
        except NodeUnreachableError:
            return
        for unit in record.units:
            if unit.state == "running" and self._is_own(unit):
                raise StepError(
                    f"the repair {self.fence.run[:8]} is still running {_action_name(unit)} on {node.name}",
                    fix=f"wait for it, or run `systemctl stop {unit.unit}` there; then run this command again",
                )

    async def _release(self, node: RepairNode) -> None:
        """Remove the node's fence if it is this repair's. For an unreachable node, say how to do that later."""

        async def release() -> None:
            if (await read_record(self.world, node.machine)).run == self.fence.run:
                await self.world.nodes.release(node.machine, self.fence)

        try:
            # a node that this invocation has reached may be rebooting; any other one may be lost
            await (retry_ssh(self.world.clock, release) if node.name in self.records else release())
        except NodeUnreachableError as error:
            self.note(
                f"{node.name} may still have this repair's fence: {error.message}. "
                f"If it comes back, run: kubectl upgrade-cp abort --run {self.fence.run[:8]} PLAN"
            )
