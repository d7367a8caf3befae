"""Runs an action on a node, and waits for its result.

An *action* is the shell script of a step. It runs as a systemd unit, so it survives a lost connection or a killed
client. Each *attempt* has its own unit, whose name ends with the attempt's number. Starting a unit that already exists
only *attaches* to it, which is how a later apply waits for an attempt that is still running.

An attempt has either *exited* with a code, or was *interrupted* by a reboot or *stopped* by a signal; in those two
cases the next attempt starts. An action that *ends* itself early, on request or to protect its node, has exited.
"""

import hashlib
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.remote.output import Printed
from kubectl_upgrade.engine.remote.stop_requests import forwarding_stop
from kubectl_upgrade.engine.run_state.retry import retry_ssh
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import NodeBusyError, NodeUnreachableError, StepError, StoppedError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.model.run.ended_work import DISPOSABLE_ACTIONS, ENDED_BY_NODE, ENDED_ON_REQUEST, STOPPABLE_ACTIONS
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Clock, Fence, Machine, Nodes, UnitStatus
from kubectl_upgrade.world.polling import Polls

type StillRuns = Callable[[], Awaitable[bool]]
"""Waits a moment, and returns False once the action has ended, or has passed its time limit."""
type Attend = Callable[[StillRuns], Awaitable[None]]
"""The client's part of an action that needs one. It is called after each start of the action."""
_WAIT_SECONDS, _POLL_SECONDS = 30, 2  # how long one request waits for a unit: normally, and while attending it
# if one action is interrupted this often, an operator has to investigate
_ATTEMPTS_PER_APPLY = 3
# longer than a reboot takes
_UNREACHABLE_SECONDS = 600
# how long to wait while the node is busy with a command that holds no lock, such as a scheduled backup
_BUSY_SECONDS = 600


class RecordsGoneError(StepError):
    """The node's record of an action was deleted before its result was read."""


class WorkEndedError(StepError):
    """The node has ended an action to protect its live API server. `reason` is in the node's words."""

    def __init__(self, message: str, fix: str, *, reason: str) -> None:
        super().__init__(message, fix)
        self.reason = reason


@dataclass(slots=True, kw_only=True)
class ActionRunner:
    """Runs the action of one step. Call it once."""

    nodes: Nodes
    clock: Clock
    machine: Machine
    fence: Fence
    id: StepId
    last: Attempt | None
    """the latest attempt that the node has a record of"""
    progress: Callable[[str], None]
    command: str = "apply"
    """the subcommand that retries a failed action"""
    stop: Stop = field(default_factory=Stop)
    preparatory: bool = False
    """the action only prepares the upgrade, as a backup does, so the run can safely stop when it is interrupted"""
    reboots: bool = False
    """the action may reboot the node, so the node may be unreachable for up to its `limit_seconds`"""
    if_lost: Callable[[], Awaitable[str]] | None = None
    """returns the advice for the case that the node never recovers from a reboot"""
    may_retry: Callable[[str], bool] = lambda _: True
    """may the action start again after this unit has failed? If not, that failure is reported"""
    on_failure: Callable[[str], None] = lambda _: None
    """receives the name of a unit that has failed"""
    printed: Printed = field(init=False)
    exited: Attempt | None = field(init=False, default=None)
    """the attempt whose exit code this runner has received"""

    def __post_init__(self) -> None:
        self.printed = Printed(self.progress)

    async def __call__(self, action: Action, attend: Attend | None = None) -> str:
        """Run the action and return its output. Raises StepError unless it exits 0.

        Raises StoppedError if a stop request, such as Ctrl-C, has ended a trial or a forecast, or if somebody has
        stopped a preparatory action on the node. Other actions run to their end despite a stop request.
        """
        deadline = self.clock.monotonic() + action.limit_seconds
        first_number = self._first_attempt_number()
        may_be_rebooting = self.reboots and self.last is not None
        last_number = first_number + _ATTEMPTS_PER_APPLY - 1
        has_rebooted = self.reboots
        for number in range(first_number, last_number + 1):
            unit = self._unit_name(number)
            seconds_queued = await self._start(unit, action, back_by=deadline if may_be_rebooting else None)
            deadline += seconds_queued
            may_be_rebooting = self.reboots
            async with self._obeying_stop(unit, action):
                if attend is not None:
                    await attend(partial(self._still_runs, unit, action, deadline))
                status = await self._wait(unit, action, deadline)
            if self._stops_the_run(status, action):
                self.stop.ask(f"{action.name} was stopped on {self.machine.name} from outside this command")
                self.raise_if_stopped()
            if status.state == "exited":
                self.exited = Attempt(number, status.state, status.exit_code, (action.name, *action.args))
                return self._output_or_raise(status, action, unit)
            # The action was interrupted. Unless it is preparatory, it has to be finished even after a stop request.
            if self.preparatory:
                self.raise_if_stopped()
            has_rebooted |= status.state == "interrupted"
            if number == last_number:
                break
            cause = "a signal on" if status.state == "stopped" else "a reboot of"
            self.progress("has rebooted" if self.reboots else f"was interrupted by {cause} the node; starting it again")
        question = f"why {self.machine.name} reboots"
        if not has_rebooted:
            question = f"what stops it, with `journalctl -u {unit}` on the node"
        raise StepError(
            f"{self.id}: {action.name} was interrupted {_ATTEMPTS_PER_APPLY} times on {self.machine.name}",
            fix=f"find out {question}, then run {self.command} again",
        )

    def warn(self, text: str) -> None:
        """Report a line that is shown even without --verbose."""
        self.progress(Tag.WARNING.line(text))

    def raise_if_stopped(self) -> None:
        """Raise StoppedError if a stop was requested."""
        if self.stop.reason:
            raise StoppedError(f"{self.id}: {self.stop.reason}", fix=f"run {self.command} again to continue")

    def _first_attempt_number(self) -> int:
        """Decide whether to attach to the last attempt, or to start the next one."""
        last = self.last
        if last is None:
            return 1
        if last.state not in {"exited", "interrupted"}:
            return last.number  # it may still be running
        has_failed = last.state == "exited" and last.exit_code not in {0, ENDED_BY_NODE, ENDED_ON_REQUEST}
        if has_failed and not self.may_retry(self._unit_name(last.number)):
            return last.number  # attaching to it reports its failure again
        return last.number + 1  # also after exit 0: the caller skips finished steps, so this one has to be repeated

    def _unit_name(self, attempt_number: int) -> str:
        return f"{unit_stem(self.fence.run, self.id)}-{attempt_number}"

    def _obeying_stop(self, unit: str, action: Action) -> AbstractAsyncContextManager[None]:
        """Forward a stop request to the node during the block, if this action can be stopped safely."""
        if action.name not in STOPPABLE_ACTIONS:
            return nullcontext()

        def on_failure(why: str) -> None:
            if action.name in DISPOSABLE_ACTIONS:
                self.warn(f"could not stop {action.name}: {why}. On the node, run: systemctl stop {unit}")

        request = partial(self.nodes.stop, self.machine, self.fence, unit)
        return forwarding_stop(self.stop, lambda: retry_ssh(self.clock, request), on_failure)

    def _stops_the_run(self, status: UnitStatus, action: Action) -> bool:
        """Whether somebody has stopped the action, and it is safe to leave it unfinished."""
        if status.state == "stopped":
            return self.preparatory
        return status.exit_code == ENDED_ON_REQUEST and action.name in STOPPABLE_ACTIONS

    async def _start(self, unit: str, action: Action, back_by: float | None) -> float:
        """Start the unit. If `backups` or `prepare` is busy on the node, wait for it, and return the seconds waited."""
        start = partial(self.nodes.start, self.machine, self.fence, unit, action.name, action.args)
        began = self.clock.monotonic()
        async for again in Polls(self.clock, _POLL_SECONDS):
            waited = self.clock.monotonic() - began if again else 0.0
            try:
                await self._retry_unreachable(start, action, back_by)
            except NodeBusyError as error:
                is_outside_any_run = error.unit.startswith(unit_prefix(PREPARE_RUN_ID))
                if not is_outside_any_run or waited >= _BUSY_SECONDS:
                    raise
                if not again:
                    self.warn(f"waiting for an action of `backups` or `prepare`: {error.unit}")
            else:
                break
        return waited

    async def _still_runs(self, unit: str, action: Action, deadline: float) -> bool:
        poll = partial(self.nodes.wait, self.machine, unit, _POLL_SECONDS)
        status = await self._retry_unreachable(poll, action, back_by=None)
        return status.state == "running" and self.clock.monotonic() < deadline + self._extension(action, status)

    async def _wait(self, unit: str, action: Action, deadline: float) -> UnitStatus:
        """Collect the unit's output until it ends. At the deadline, raise StepError but leave the unit running."""
        offset = 0
        while True:
            poll = partial(self.nodes.wait, self.machine, unit, _WAIT_SECONDS, offset)
            status = await self._retry_unreachable(poll, action, back_by=deadline if self.reboots else None)
            offset = status.offset
            self.printed.add(status.output)
            if status.state in {"exited", "interrupted", "stopped"}:
                return status
            if status.state == "absent":
                raise RecordsGoneError(
                    f"{self.id}: {unit} was started on {self.machine.name}, but its records no longer exist",
                    fix=f"/var/lib/upgrade-cp was deleted on {self.machine.name}; check the node, then run "
                    f"{self.command} again",
                )
            extension = self._extension(action, status)
            if self.clock.monotonic() >= deadline + extension:
                raise StepError(
                    f"{self.id}: {action.name} is still running on {self.machine.name} after "
                    f"{action.limit_seconds + extension} s (unit {unit}); it was not stopped. "
                    f"Last output:\n{self.printed.tail}",
                    fix=f"check `journalctl -u {unit}` on the node; run {self.command} again to attach to it",
                ).with_output(self.printed.text, self._output_path(unit))

    async def _retry_unreachable[T](self, call: Callable[[], Awaitable[T]], action: Action, back_by: float | None) -> T:
        """Retry a call while the node is unreachable. The action keeps running without a connection.

        `back_by` is the deadline for a rebooting node to become reachable again. Raises StepError after it.
        """
        rebooting = f"{self.machine.name} is rebooting" if back_by is not None else ""

        def report(error: NodeUnreachableError) -> None:
            self.progress(rebooting or f"connection lost, which does not affect {action.name}: {error.message}")

        if back_by is None:
            return await retry_ssh(self.clock, call, _UNREACHABLE_SECONDS, report)
        try:
            return await retry_ssh(self.clock, call, back_by - self.clock.monotonic(), report, expected=rebooting)
        except NodeUnreachableError as error:
            if error.final:
                raise
            raise StepError(
                f"{self.id}: {self.machine.name} is still unreachable {action.limit_seconds} s after its reboot: "
                f"{error.message}",
                fix=(
                    "check its console; only DaemonSet pods and static pods were running on it. Boot it, with the "
                    f"previous kernel if necessary, then run {self.command} again"
                )
                + (f"; {await self.if_lost()}" if self.if_lost else ""),
            ) from error

    def _output_or_raise(self, status: UnitStatus, action: Action, unit: str) -> str:
        if status.exit_code == 0:
            return "\n".join([*self.printed.lines, *self.printed.documents])
        if status.exit_code == ENDED_BY_NODE and (reasons := Tag.ENDED.texts(self.printed.lines)):
            raise WorkEndedError(
                f"{self.id}: {action.name} on {self.machine.name} was stopped, because {reasons[-1]}",
                f"run {self.command} again",
                reason=reasons[-1],
            )
        self.on_failure(unit)
        error = StepError(
            f"{self.id}: {action.name} on {self.machine.name} exited {status.exit_code}. Last "
            f"output:\n{self.printed.tail}",
            fix=f"fix the cause, then run {self.command} again to retry {action.name} and continue",
        )
        raise error.with_output(self.printed.text, self._output_path(unit)).with_awaited(Awaited())

    def _output_path(self, unit: str) -> str:
        return f"/var/lib/upgrade-cp/units/{unit}/output on {self.machine.name}"

    def _extension(self, action: Action, status: UnitStatus) -> int:
        """The additional seconds that an action gets on a slow node. A reboot gets none: its limit is in the plan."""
        if self.reboots:
            return 0
        return action.limit_seconds * (status.slowness - 1)  # a factor from 1, for a normal node, to 10


@dataclass(frozen=True, slots=True)
class Attempt:
    """One start of a step's action on its node."""

    number: int
    state: str
    exit_code: int | None
    action: tuple[str, ...]
    """name and arguments"""


def newest_attempt(host: Maybe[HostFacts], stem: str) -> Attempt | None:
    """The step's last attempt, from the node's records.

    Raises StepError if the records cannot be read, because two kubeadm processes must never run at once.
    """
    record = host.run if isinstance(host, HostFacts) else host
    if not isinstance(record, RunRecord):
        raise StepError(
            f"cannot read which actions have already run on the node: {record.reason}", fix="run apply again"
        )
    attempts = []
    for unit in record.units:
        its_stem, _, number = unit.unit.rpartition("-")
        if its_stem == stem:
            attempts.append(Attempt(int(number), unit.state, unit.exit_code, unit.action))
    return max(attempts, key=lambda attempt: attempt.number, default=None)


def unit_prefix(run: str) -> str:
    """How the names of all systemd units of a run begin."""
    return f"upgrade-cp-{run[:8]}-"


def unit_stem(run: str, step: StepId) -> str:
    """A step's unit name without the attempt number: `upgrade-cp-<short run id>-<12 digits of the step id's hash>`."""
    return unit_prefix(run) + hashlib.sha256(str(step).encode()).hexdigest()[:12]
