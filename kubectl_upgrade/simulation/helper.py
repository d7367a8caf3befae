"""Simulates node/helper.sh, for upgrades and repairs: a node's fence, and the units that run its actions.

A *fence* names the run that holds the node, and its epoch. The node refuses changes from a client with another fence.
"""

import asyncio
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.model.errors import LockedError, NodeBusyError
from kubectl_upgrade.model.names import PREPARE_RUN_ID, REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run.ended_work import DISPOSABLE_ACTIONS
from kubectl_upgrade.model.run.read_proof import without_proof
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.world import Fence, UnitStatus

_LONGEST_WAIT = 30
_RUN = re.compile(r"[0-9a-f]{32}")
_UNIT = re.compile(r"upgrade-cp-[0-9a-f]{8}-[0-9a-f]{12}-[1-9][0-9]*")


@dataclass(slots=True, kw_only=True, eq=False)
class Unit:
    """The systemd unit of an action."""

    name: str
    action: str
    args: tuple[str, ...]
    started: int
    """seconds since 1970"""
    output: bytearray = field(default_factory=bytearray)
    exit_code: int | None = None
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    """set when it exited or was interrupted"""
    task: asyncio.Task[None] | None = None
    stopped: bool = False
    """it was interrupted without a reboot"""
    asked_to_stop: bool = False

    @property
    def state(self) -> Literal["running", "exited", "interrupted"]:
        if self.exit_code is not None:
            return "exited"
        return "interrupted" if self.ended.is_set() else "running"

    @property
    def summary(self) -> str:
        """Its line in the fact `run`."""
        code = "-" if self.exit_code is None else self.exit_code
        return f"unit {self.name} {self.state} {code} {self.started} {' '.join((self.action, *self.args))}"

    def belongs_to(self, fence: Fence) -> bool:
        return self.name.startswith(f"upgrade-cp-{fence.run[:8]}-")

    def request_stop(self) -> None:
        if self.task and self.state == "running" and self.action in DISPOSABLE_ACTIONS:
            self.asked_to_stop = True
            self.task.cancel()

    def interrupt(self, *, by_reboot: bool = False) -> None:
        """End it without an exit code, as `systemctl stop` does."""
        if self.state == "running":
            self.stopped = not by_reboot
        self.ended.set()
        if self.task:
            self.task.cancel()


@dataclass(slots=True, eq=False)
class NodeWithHelper:
    """The helper's records on one node, with a method for each of its verbs."""

    name: str
    fence: Fence | None = field(default=None, kw_only=True)
    suspended: Fence | None = field(default=None, kw_only=True)
    """the fence of an unfinished run, while a repair holds the node"""
    units: dict[str, Unit] = field(default_factory=dict, kw_only=True)

    @property
    def running_unit(self) -> Unit | None:
        return next((unit for unit in self.units.values() if unit.state == "running"), None)

    def records(self) -> list[str]:
        """The fence and the units, as the fact `run` prints them."""
        fence = [f"fence {self.fence.run} {self.fence.epoch} {self.fence.owner}"] if self.fence else []
        return [*fence, *(unit.summary for _, unit in sorted(self.units.items()))]

    def raise_fence(self, fence: Fence) -> bool:
        """Put this fence on the node, or raise LockedError if another run holds it. Returns whether it has no units.

        A repair may suspend the fence of an unfinished run.
        """
        if not _RUN.fullmatch(fence.run) or fence.epoch < 1:
            raise UnplannedError(f"{fence} is no fence: a run is 32 hexadecimal digits, epochs begin at 1")
        if self.fence and not _may_replace(self.fence, fence):
            if not _is_repair(fence) or _is_repair(self.fence):
                raise self.locked()
            self.suspended = self.fence
        self.fence = fence
        return not self.units

    def require_fence(self, fence: Fence) -> None:
        if self.fence != fence:
            raise self.locked()

    def start(self, fence: Fence, name: str, action: str, args: Sequence[str], now: float) -> Unit | None:
        """Record a new unit, which the caller has to run. Returns None if it has already been started."""
        if not _UNIT.fullmatch(name):
            raise UnplannedError(f"{name} is not a unit's name")
        self.require_fence(fence)
        if known := self.units.get(name):
            # helper.sh attaches whatever the arguments are. A resumed run no longer has the proof.
            if (known.action, without_proof(known.args)) != (action, without_proof(args)):
                raise UnplannedError(f"{self.name}: {name} is {known.action} {known.args}, not {action} {args}")
            return None
        if busy := self.running_unit:
            if not _is_repair(fence) or busy.belongs_to(fence):
                raise NodeBusyError(
                    f"{self.name}: {busy.name} ({busy.action}) still runs there",
                    fix="wait for it to finish, then run apply again",
                    unit=busy.name,
                )
            busy.interrupt()
        self.units[name] = Unit(name=name, action=action, args=tuple(args), started=int(now))
        return self.units[name]

    async def wait(self, name: str, seconds: int, offset: int) -> UnitStatus:
        if not 0 <= seconds <= _LONGEST_WAIT:
            raise UnplannedError(f"nodes.wait takes 0 to {_LONGEST_WAIT} seconds, not {seconds}")
        unit = self.units.get(name)
        if unit is None:
            return UnitStatus("absent", None, "", offset)
        if unit.state == "running":
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await unit.ended.wait()
        return UnitStatus(
            "stopped" if unit.stopped else unit.state, unit.exit_code, unit.output[offset:].decode(), len(unit.output)
        )

    def release(self, fence: Fence) -> bool:
        """Remove the run's fence and units. Returns False if another run holds the node."""
        if self.fence and not _may_replace(self.fence, fence):
            if self.fence.run == fence.run:
                raise self.locked()
            return False
        busy = self.running_unit
        if busy and (not self.suspended or busy.belongs_to(fence)):
            raise NodeBusyError(
                f"{self.name}: {busy.name} still runs", fix="wait until it has ended, then try again", unit=busy.name
            )
        self.units = {name: unit for name, unit in self.units.items() if self.suspended and not unit.belongs_to(fence)}
        self.fence, self.suspended = self.suspended, None
        return True

    def locked(self) -> LockedError:
        holder = f"run {self.fence.run}, epoch {self.fence.epoch}" if self.fence else "no run"
        return LockedError(
            f"{self.name} is held by {holder}",
            fix="see `kubectl upgrade-cp status`; if its operator is gone for good: apply PLAN --take-over RUN, or "
            "abort --run RUN PLAN",
        )


def _is_repair(fence: Fence) -> bool:
    return fence.run.endswith(REPAIR_RUN_SUFFIX)


def _may_replace(held: Fence, fence: Fence) -> bool:
    """Whether `fence` may replace `held`: a preparation's, the same one, or a lower epoch of the same run."""
    return held == fence or held.run == PREPARE_RUN_ID or (held.run == fence.run and held.epoch < fence.epoch)
