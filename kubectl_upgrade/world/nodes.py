"""Runs facts and actions on nodes over ssh. The bundle's helper.sh manages the fence and starts the actions."""

from __future__ import annotations

import hashlib
import os
import re
from base64 import b64decode
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import BinaryIO, Literal, get_args

from kubectl_upgrade.model.errors import (
    AccessError,
    LockedError,
    NodeBusyError,
    NodeUnreachableError,
    PlanError,
    StepError,
)
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.text import redacted
from kubectl_upgrade.node import fact_seconds
from kubectl_upgrade.world import FactOutput, Fence, Machine, Nodes, UnitStatus
from kubectl_upgrade.world.bundle import ARGUMENT, Bundle, probe
from kubectl_upgrade.world.ssh import Ssh
from kubectl_upgrade.world.ssh_errors import last_lines
from kubectl_upgrade.world.ssh_session import Answer

BASE = "/var/lib/upgrade-cp"
# our scripts begin each line of an answer with this; login scripts may print other lines before
_MARK = b"upgrade-cp: "
_LONGEST_FACT = 262144  # bytes, as in probe.sh
_LONGEST_OUTPUT = 65536  # bytes, as in helper.sh
_SHOWN = 200  # characters of an unexpected answer that a message quotes
_LONGEST_FETCH = 14400  # seconds, for 8 GiB at 600 KiB/s; ssh itself notices a dead connection
_SEE_LEASE = "`kubectl -n kube-system get lease upgrade-cp -o yaml` shows who holds the lock"
_UNIT = re.compile(r"upgrade-cp-[0-9a-f]{8}-[0-9a-f]{12}-[1-9][0-9]{0,3}")
# The helper's answers. Messages repeat parts of them in commands for the operator, so they must match exactly.
_HELD = re.compile(r"held (?:none|[0-9a-f]{32} [1-9][0-9]{0,8} [0-9a-f]{16})")
_BUSY = re.compile(rf"busy {_UNIT.pattern}")
_EXITED = re.compile(r"exited [0-9]{1,3}")
# from report_slowness in lib/time-limits.sh
_SLOWNESS = re.compile(rb"^upgrade-cp-slowness ([1-9]|10)$", re.MULTILINE)
# Bytes per unit and wait. Our actions print far less; a broken node must not fill our memory.
_MOST_OUTPUT = 16 * _LONGEST_OUTPUT
_State = Literal["absent", "running", "exited", "interrupted"]


class SshNodes(Nodes):
    """Each call is one request by ssh. Actions run detached, so that a lost connection does not stop them."""

    def __init__(self, ssh: Ssh, bundle: Bundle, base: str = BASE, *, installed: bool = False) -> None:
        """`base` is the tool's directory on nodes.

        `installed` means that an administrator has installed the bundle permanently, and that we may only run its
        helper as root.
        """
        self._installed = installed
        self._ssh = ssh
        self._bundle = bundle
        self._base = base
        self._slowness = defaultdict[str, int](lambda: 1)
        """the highest that each node has reported, by its name; it multiplies the time limit of every call"""

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        words = [self._helper_file, "look", *" / ".join(facts).split(" ")] if self._installed else []
        program = b"" if self._installed else probe(facts, self._bundle.binaries_url, self._bundle.containerd_url)
        limit = 20 + sum(fact_seconds(fact.partition(" ")[0]) + 5 for fact in facts)  # 5 s from SIGTERM to SIGKILL
        answer = await self._call(machine, "gathering facts", words, program, limit)
        try:
            found = dict(_parse_fact(line) for line in answer.stdout.splitlines() if line.startswith(_MARK))
        except ValueError as error:
            raise _unexpected_answer(machine, "gathering facts", str(error)) from error
        if missing := [fact for fact in facts if fact.partition(" ")[0] not in found]:
            raise AccessError(
                f"gathering facts on {machine.name}: no result for {', '.join(missing)}; stderr: "
                f"{last_lines(answer.stderr)}",
                "run the command again; if it fails again, check the node for login scripts that print text or exit",
            )
        return found

    async def install(self, machine: Machine) -> None:
        if self._installed:
            await self._helper(machine, "looking for the bundle", "present")
            return
        doing = "installing the bundle"
        answer = await self._call(machine, doing, [], self._bundle.installation(self._base), 120)
        word, _ = _reply(machine, doing, answer)
        if word == "altered":
            folder = f"{self._base}/{self._bundle.name}"
            raise AccessError(
                f"{doing} on {machine.name}: {folder} exists, but has unexpected content, owner or permissions",
                f"find out who changed it; then remove it on the node (rm -r {folder}) and run the command again",
            )

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        said, _ = await self._helper(machine, "setting the fence", "fence", *_fence_words(fence))
        if said not in ("raised", "raised unused"):
            raise _not_holder(machine, "setting the fence", said, fence)
        return said == "raised unused"

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        doing = f"starting {action}"
        for arg in args:
            if not ARGUMENT.fullmatch(arg):
                raise PlanError(f"{doing} on {machine.name}: {arg!r} is not allowed as an argument", "correct the plan")
        said, _ = await self._helper(machine, doing, "start", *_fence_words(fence), _unit(unit), action, *args)
        if said.startswith("busy "):
            raise _still_runs(machine, doing, said)
        if said.startswith("refused "):
            raise StepError(
                f"{doing} on {machine.name}: systemd {said}; nothing was started",
                f"on {machine.name}, check systemctl status and journalctl -n 50; then run apply again",
            )
        if said not in ("started", "attached"):
            raise _not_holder(machine, doing, said, fence)

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        doing = f"waiting for {unit}"
        output = b""
        while True:
            words = ("wait", _unit(unit), str(seconds), str(offset + len(output)))
            said, data = await self._helper(machine, doing, *words, limit=seconds + 30, usual=seconds + 10)
            state, exit_code = _parse_state(machine, doing, said)
            output += data
            if state == "running":
                output = _whole_lines(output)
            if state == "running" or len(data) < _LONGEST_OUTPUT or len(output) >= _MOST_OUTPUT:
                text = redacted(output.decode(errors="replace"))
                slowness = self._slowness[machine.name] if state == "running" else 1
                return UnitStatus(state, exit_code, text, offset + len(output), slowness)

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        doing = "sending requests to the copy of the cluster"
        words = [self._helper_file, "ask", *_fence_words(fence)]
        said, reply = _reply(machine, doing, await self._call(machine, doing, words, message, 170, 20))
        if said not in ("replies", "absent"):
            raise _not_holder(machine, doing, said, fence)
        return reply if said == "replies" else None

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        doing = f"fetching {name}"
        words = [self._helper_file, "fetch", *_fence_words(fence), version, name]
        download = Download(target, _MARK)
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.stream(machine, doing, words, download.take, _LONGEST_FETCH)
        said, _ = _reply(machine, doing, replace(answer, stdout=download.head))
        if said == "absent":
            raise StepError(
                f"{doing} from {machine.name}: the node has no backup of this run for {version}",
                f"check /var/backups/upgrade-cp on {machine.name}, or run apply without --backup-to",
            )
        if not said.startswith("sends "):
            raise _not_holder(machine, doing, said, fence)
        if said != f"sends {download.size}":
            raise NodeUnreachableError(
                (
                    f"{doing} from {machine.name}: the node announced {said.removeprefix('sends ')} bytes, but "
                    f"{download.size} arrived"
                ),
                "run apply again",
            )
        return download.sha256

    async def release(self, machine: Machine, fence: Fence) -> None:
        doing = "releasing the node"
        await self.install(machine)  # an interrupted release may have removed the helper
        said, _ = await self._helper(machine, doing, "release", *_fence_words(fence))
        if said.startswith("busy "):
            raise _still_runs(machine, doing, said)
        if said.startswith(f"held {fence.run} "):
            raise _not_holder(machine, doing, said, fence)

    async def close(self) -> None:
        await self._ssh.close()

    async def _helper(
        self, machine: Machine, doing: str, verb: str, *words: str, limit: float = 60, usual: float = 0
    ) -> tuple[str, bytes]:
        answer = await self._call(machine, doing, [self._helper_file, verb, *words], b"", limit, usual)
        return _reply(machine, doing, answer)

    async def _call(  # noqa: PLR0913, PLR0917 - as Ssh.call
        self, machine: Machine, doing: str, words: list[str], program: bytes, limit: float, usual: float = 0
    ) -> Answer:
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.call(machine, doing, words, program, limit * self._slowness[machine.name], usual)
        for reported in _SLOWNESS.findall(answer.stdout):
            self._slowness[machine.name] = max(self._slowness[machine.name], int(reported))
        return answer

    @contextmanager
    def _missing_helper_explained(self, machine: Machine, doing: str) -> Iterator[None]:
        """Explain why the shell cannot find the helper: it was never installed, or another client has removed it."""
        try:
            yield
        except NodeUnreachableError:
            raise
        except AccessError as error:
            if self._installed and self._helper_file in error.message:
                error.fix = (
                    f"install the scripts of this version on {machine.name} as root; `kubectl upgrade-cp bundle` "
                    "prints the installer"
                )
            elif re.search(rf"{re.escape(self._helper_file)}'?: No such file", error.message):
                raise LockedError(
                    f"{doing} on {machine.name}: our scripts were removed from the node, which happens when a run ends",
                    f"the run may have been finished or aborted elsewhere; {_SEE_LEASE}. If nobody does, run the "
                    "command again",
                ) from error
            raise

    @property
    def _helper_file(self) -> str:
        return f"{self._base}/{self._bundle.name}/helper.sh"


def _parse_fact(line: bytes) -> tuple[str, FactOutput]:
    name, _, encoded = line.removeprefix(_MARK).decode("ascii").partition(" ")
    printed = b64decode(encoded)
    if len(printed) >= _LONGEST_FACT:
        return name, FactOutput(1, f"it printed more than {_LONGEST_FACT} bytes")
    text, _, exit_code = printed.decode(errors="replace").rpartition("\n")
    return name, FactOutput(int(exit_code), redacted(text))


def _reply(machine: Machine, doing: str, answer: Answer) -> tuple[str, bytes]:
    """Return the helper's answer and the bytes after it."""
    _, mark, rest = (b"\n" + answer.stdout).partition(b"\n" + _MARK)
    line, newline, data = rest.partition(b"\n")
    if not mark or not newline:  # the machine went down, or a login script ended the shell
        raise NodeUnreachableError(
            f"{doing} on {machine.name}: no response from the helper script; stderr: {last_lines(answer.stderr)}",
            "run the command again; if it fails again, check the node for login scripts that exit",
        )
    return line.decode(errors="replace"), data


def _whole_lines(output: bytes) -> bytes:
    # The next response repeats a partial line. Only a line that fills a whole response is returned in parts.
    return output[: output.rfind(b"\n") + 1] or (output if len(output) >= _LONGEST_OUTPUT else b"")


def _parse_state(machine: Machine, doing: str, said: str) -> tuple[_State, int | None]:
    name, _, code = said.partition(" ")
    state: _State | None = next((known for known in get_args(_State) if known == name), None)
    if state is None or (not _EXITED.fullmatch(said) if state == "exited" else code):
        raise AccessError(
            f"{doing} on {machine.name}: its record has the unexpected state {said[:_SHOWN]!r}",
            f"check the unit's directory on the node: /var/lib/upgrade-cp/units/{doing.rpartition(' ')[2]}",
        )
    return state, int(code) if code else None


def _unit(unit: str) -> str:
    if not _UNIT.fullmatch(unit):
        raise ValueError(f"{unit!r} is not a unit's name")
    return unit


def _fence_words(fence: Fence) -> tuple[str, str, str]:
    return fence.run, str(fence.epoch), fence.owner


def _unexpected_answer(machine: Machine, doing: str, said: str) -> AccessError:
    return AccessError(
        f"{doing} on {machine.name}: this response is not from our helper script: {said[:_SHOWN]!r}",
        f"check whether a login script prints such lines, or a machine other than {machine.name} has this address",
    )


def _not_holder(machine: Machine, doing: str, said: str, fence: Fence) -> LockedError | AccessError:
    if not _HELD.fullmatch(said):
        return _unexpected_answer(machine, doing, said)
    holder = said.removeprefix("held ")
    if holder == "none":
        return LockedError(
            f"{doing} on {machine.name}: the node's fence was removed, so no action may run on it",
            f"the run may have been aborted elsewhere; {_SEE_LEASE}",
        )
    run, _, rest = holder.partition(" ")
    epoch, _, _ = rest.partition(" ")
    if run == fence.run:
        return LockedError(
            f"{doing} on {machine.name}: this run was taken over (the node has epoch {epoch}, this client has "
            f"{fence.epoch})",
            f"let the client that took over continue; {_SEE_LEASE}. If that client no longer exists, continue with the "
            f"same plan and `--take-over {run[:8]}`, or end the run: `kubectl upgrade-cp abort --run {run[:8]} PLAN`",
        )
    if run.endswith(REPAIR_RUN_SUFFIX):
        return LockedError(
            f"{doing} on {machine.name}: the repair {run[:8]} holds the node",
            f"wait for it to finish; or continue it with `kubectl upgrade-cp apply REPAIR-PLAN --take-over {run[:8]}`; "
            f"or end it with `kubectl upgrade-cp abort --run {run[:8]} REPAIR-PLAN`",
        )
    return LockedError(
        f"{doing} on {machine.name}: run {run} (epoch {epoch}) holds the node",
        f"wait for that run to finish, or abort it where it was started; {_SEE_LEASE}. If the Lease does not show that "
        "run, its fence is stale: abort this run if it has started (`kubectl upgrade-cp abort`), then that one "
        f"(`abort --run {run[:8]} PLAN`)",
    )


def _still_runs(machine: Machine, doing: str, said: str) -> StepError | AccessError:
    if not _BUSY.fullmatch(said):
        return _unexpected_answer(machine, doing, said)
    unit = said.removeprefix("busy ")
    return NodeBusyError(
        f"{doing} on {machine.name}: {unit} is still running",
        f"wait for it to finish (on {machine.name}: systemctl status {unit}), then run the command again",
        unit=unit,
    )


_CHUNK = 1 << 20
# bytes that login scripts may print before the answer
_LONGEST_HEAD = 65536


class Download:
    """Writes what follows the line with `mark` to `target`. Use it only once."""

    def __init__(self, target: Path, mark: bytes) -> None:
        self.head = b""
        """what came before the file, with the marked line at its end"""
        self.size = 0
        self._target = target
        self._mark = mark
        self._hash = hashlib.sha256()

    @property
    def sha256(self) -> str:
        return self._hash.hexdigest()

    def take(self, stream: BinaryIO) -> None:
        """Read `stream` to its end; StepError when the file cannot be written."""
        self.head = b""  # an attempt without the sudo password may have come first
        for line in iter(lambda: stream.readline(_LONGEST_HEAD), b""):
            self.head += line
            if line.startswith(self._mark) or len(self.head) > _LONGEST_HEAD:
                break
        try:
            with os.fdopen(os.open(self._target, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                while chunk := stream.read(_CHUNK):
                    file.write(chunk)
                    self._hash.update(chunk)
                    self.size += len(chunk)
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            raise StepError(
                f"writing {self._target}: {error.strerror}", "free some disk space, then run apply again"
            ) from error
