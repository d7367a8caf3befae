"""Keeps downloads, backups, trials and forecasts from harming one control plane node after another.

These nodes are usually alike, so work that has overloaded one of them would overload the next one too. Each node is
compared only with its own earlier state, so a cluster that was already unhealthy or slow is not held up.

Such work is called *preparatory*. A node *ends* an action when it stops it early to protect its own API server.
"""

from dataclasses import dataclass, field, replace

from kubectl_upgrade.engine.remote.actions import ActionRunner, Attend, WorkEndedError
from kubectl_upgrade.engine.remote.member_health import MemberHealth, read_member_health
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.pending import track_wait

_RECOVERY_SECONDS, _POLL_SECONDS = 300, 3
# how long a node has to stay healthy after it has ended an action
_STABLE_SECONDS = 30
# The assumed earlier health for a disruptive action. The checks before it have just passed, so the node is not observed
# again. Listing etcd as a problem leaves it out of the later comparison.
_AFTER_GATE = MemberHealth({"etcd": "not observed"})


@dataclass(frozen=True, slots=True)
class _Loaded:
    """A node's last work, and its health before its first work in that stage."""

    runner: ActionRunner
    action: Action
    before: MemberHealth


@dataclass(slots=True)
class LoadGuard:
    """Runs the actions of one command on control plane nodes. Preparatory actions must not overlap."""

    incidents: list[str] = field(default_factory=list)
    """how the live control plane has suffered"""
    gave_up: str = ""
    """why this command starts no more preparatory work on any control plane node; empty while it still does"""
    _last: _Loaded | None = None

    async def run(self, runner: ActionRunner, action: Action, attend: Attend | None = None) -> str:
        """Like `runner`, but it retries once if the node ends the action. WorkEndedError after the second time.

        Preparatory work waits until the previous node is as healthy as it was, and raises StepError if it is not.
        """
        if runner.preparatory:
            loaded = self._last = _Loaded(runner, action, await self._admit(runner, action))
        else:
            loaded, self._last = _Loaded(runner, action, _AFTER_GATE), None
        try:
            return await self._attempt(runner, action, attend)
        except WorkEndedError as error:
            runner.warn(
                f"{action.name} was stopped, because {error.reason}. Retrying once the node has been healthy for "
                f"{_STABLE_SECONDS} s"
            )
        await self._wait_for_recovery(loaded, ended=True)
        try:
            return await self._attempt(replace(runner, last=runner.exited), action, attend)
        except WorkEndedError as error:
            what = f"{action.name} on {runner.machine.name} was stopped twice"
            if action.name == "forecast-drains":  # the command continues without it
                await self._wait_for_recovery(loaded)
            else:
                self.gave_up = what
            fix = f"run {runner.command} again when the cluster is less busy"
            if action.name == "try-control-plane":
                abort = "run `kubectl upgrade-cp abort` and " if runner.command == "apply" else ""
                fix += f", or {abort}create the plan again with --no-trial, which leaves the new version untested"
            raise WorkEndedError(f"{what}, because {error.reason}", fix, reason=error.reason) from error

    @property
    def last_node(self) -> str:
        """The name of the node that `finish` examines."""
        return self._last.runner.machine.name if self._last else ""

    async def finish(self) -> None:
        """Wait until the last node is as healthy as it was, or raise StepError. In a run, the next gate does that."""
        if self._last and self.gave_up:
            raise StepError(self.gave_up, fix=f"check that node, then run {self._last.runner.command} again")
        if self._last:
            await self._wait_for_recovery(self._last)

    def raise_if_given_up(self, action: Action, machine: Machine, command: str) -> None:
        """Raise StepError if this command starts no more preparatory work."""
        if self.gave_up:
            raise StepError(
                f"{action.name} was not started on {machine.name}, because {self.gave_up}",
                fix=f"resolve that first, then run {command} again",
            )

    async def _admit(self, runner: ActionRunner, action: Action) -> MemberHealth:
        """Wait until the action may start, and return the health that its node has to regain."""
        last, machine = self._last, runner.machine
        self.raise_if_given_up(action, machine, runner.command)
        if last is None:
            return (await read_member_health(runner.nodes, runner.clock, [machine]))[machine.name]
        if (last.runner.machine, last.runner.id.stage) == (machine, runner.id.stage):
            return last.before
        return (await self._wait_for_recovery(last, machine))[machine.name]

    async def _attempt(self, runner: ActionRunner, action: Action, attend: Attend | None) -> str:
        """Run the action once, and add to `incidents` how it has affected the live API server."""
        node = runner.machine.name
        try:
            return await runner(action, attend)
        except WorkEndedError as error:
            self.incidents.append(f"{action.name} on {node} was stopped, because {error.reason}")
            raise
        finally:
            self.incidents += [
                f"the API server on {node} took {text}" for text in Tag.SLOW_API.texts(runner.printed.lines)
            ]

    async def _wait_for_recovery(
        self, loaded: _Loaded, *others: Machine, ended: bool = False
    ) -> dict[str, MemberHealth]:
        """Wait until the loaded node is as healthy as before, and return the last health of it and of the `others`.

        On timeout, sets `gave_up` and raises StepError. Response times vary too much to stop a command by themselves,
        so they count only if the node has `ended` the work.
        """
        runner, work = loaded.runner, loaded.action.name
        clock, node = runner.clock, runner.machine.name
        machines = list(dict.fromkeys((runner.machine, *others)))
        health: dict[str, MemberHealth] = {}
        healthy_since, reported = clock.monotonic(), ended

        async def missing() -> str | None:
            nonlocal healthy_since, reported
            if reported:
                runner.raise_if_stopped()
            health.update(await read_member_health(runner.nodes, clock, machines))
            problem = health[node].new_problem(loaded.before)
            if problem and not reported:
                reported = True
                runner.warn(f"waiting for the node to recover from {work}: {problem}")
                if health[node].reachable:
                    self.incidents.append(f"after {work}: {problem}")
            if not ended:
                return problem
            if problem := problem or health[node].slowdown(loaded.before):
                healthy_since = clock.monotonic()
            elif clock.monotonic() - healthy_since < _STABLE_SECONDS:
                problem = f"it has not stayed healthy for {_STABLE_SECONDS} s"
            return problem

        what = f"{node} to be as healthy as before {work}"
        try:
            with track_wait(f"waiting for {what}", _RECOVERY_SECONDS, routine=True):
                await until(clock, what, _RECOVERY_SECONDS, missing, every_seconds=_POLL_SECONDS, at_first=1)
        except StepError as error:
            self.gave_up = f"{node} has not recovered from {work}"
            error.fix = f"check the memory, disk and control plane pods of {node}, then run {runner.command} again"
            error.awaited = Awaited(nodes=[node])
            raise
        return health
