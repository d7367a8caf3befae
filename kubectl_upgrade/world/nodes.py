"""Runs facts and actions on nodes over ssh. The bundle's helper.sh manages the fence and starts the actions."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from kubectl_upgrade.model.download_index import DownloadedFile
from kubectl_upgrade.model.errors import (
    AccessError,
    LockedError,
    NodeUnreachableError,
    PlanError,
    StepError,
)
from kubectl_upgrade.node import fact_seconds
from kubectl_upgrade.world import FactOutput, Fence, Machine, Nodes, UnitStatus
from kubectl_upgrade.world.bundle import ARGUMENT, Bundle, for_pipe, probe
from kubectl_upgrade.world.download import Download
from kubectl_upgrade.world.helper_answers import (
    LONGEST_OUTPUT,
    MARK,
    SEE_LEASE,
    UNIT,
    not_holder,
    parse_fact,
    parse_reply,
    parse_state,
    still_runs,
    unexpected_answer,
    whole_lines,
)
from kubectl_upgrade.world.ssh import Ssh
from kubectl_upgrade.world.ssh_errors import last_lines
from kubectl_upgrade.world.ssh_session import Answer

BASE = "/var/lib/upgrade-cp"
_LONGEST_FETCH = 14400  # seconds, for 8 GiB at 600 KiB/s; ssh itself notices a dead connection
_STALL_SECONDS, _UPLOAD_CHUNK = 300, 65536
# from report_slowness in lib/time-limits.sh
_SLOWNESS = re.compile(rb"^upgrade-cp-slowness ([1-9]|10)$", re.MULTILINE)
# Bytes per unit and wait. Our actions print far less; a broken node must not fill our memory.
_MOST_OUTPUT = 16 * LONGEST_OUTPUT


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
            found = dict(parse_fact(line) for line in answer.stdout.splitlines() if line.startswith(MARK))
        except ValueError as error:
            raise unexpected_answer(machine, "gathering facts", str(error)) from error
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
        word, _ = parse_reply(machine, doing, answer)
        if word == "altered":
            folder = f"{self._base}/{self._bundle.name}"
            raise AccessError(
                f"{doing} on {machine.name}: {folder} exists, but has unexpected content, owner or permissions",
                f"find out who changed it; then remove it on the node (rm -r {folder}) and run the command again",
            )

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        said, _ = await self._helper(machine, "setting the fence", "fence", *_fence_words(fence))
        if said not in ("raised", "raised unused"):
            raise not_holder(machine, "setting the fence", said, fence)
        return said == "raised unused"

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        doing = f"starting {action}"
        for arg in args:
            if not ARGUMENT.fullmatch(arg):
                raise PlanError(f"{doing} on {machine.name}: {arg!r} is not allowed as an argument", "correct the plan")
        said, _ = await self._helper(machine, doing, "start", *_fence_words(fence), _unit(unit), action, *args)
        if said.startswith("busy "):
            raise still_runs(machine, doing, said)
        if said.startswith("refused "):
            raise StepError(
                f"{doing} on {machine.name}: systemd {said}; nothing was started",
                f"on {machine.name}, check systemctl status and journalctl -n 50; then run apply again",
            )
        if said not in ("started", "attached"):
            raise not_holder(machine, doing, said, fence)

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        doing = f"waiting for {unit}"
        output = b""
        while True:
            words = ("wait", _unit(unit), str(seconds), str(offset + len(output)))
            said, data = await self._helper(machine, doing, *words, limit=seconds + 30, usual=seconds + 10)
            state, exit_code = parse_state(machine, doing, said)
            output += data
            if state == "running":
                output = whole_lines(output)
            if state == "running" or len(data) < LONGEST_OUTPUT or len(output) >= _MOST_OUTPUT:
                text = output.decode(errors="replace")
                slowness = self._slowness[machine.name] if state == "running" else 1
                return UnitStatus(state, exit_code, text, offset + len(output), slowness)

    async def stop(self, machine: Machine, fence: Fence, unit: str) -> None:
        doing = f"stopping {unit}"
        said, _ = await self._helper(machine, doing, "stop", *_fence_words(fence), _unit(unit))
        if said not in ("asked", "absent"):
            raise not_holder(machine, doing, said, fence)

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        doing = "sending requests to the copy of the cluster"
        words = [self._helper_file, "ask", *_fence_words(fence)]
        said, reply = parse_reply(machine, doing, await self._call(machine, doing, words, message, 170, 20))
        if said not in ("replies", "absent"):
            raise not_holder(machine, doing, said, fence)
        return reply if said == "replies" else None

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        doing = f"fetching {name}"
        words = [self._helper_file, "fetch", *_fence_words(fence), version, name]
        download = Download(target, MARK)
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.stream(machine, doing, words, download.take, _LONGEST_FETCH)
        said, _ = parse_reply(machine, doing, replace(answer, stdout=download.head))
        if said == "absent":
            raise StepError(
                f"{doing} from {machine.name}: the node has no backup of this run for {version}",
                f"check /var/backups/upgrade-cp on {machine.name}, or run apply without --backup-to",
            )
        if not said.startswith("sends "):
            raise not_holder(machine, doing, said, fence)
        if said != f"sends {download.size}":
            raise NodeUnreachableError(
                (
                    f"{doing} from {machine.name}: the node announced {said.removeprefix('sends ')} bytes, but "
                    f"{download.size} arrived"
                ),
                "run apply again",
            )
        return download.sha256

    async def upload(self, machine: Machine, fence: Fence, file: DownloadedFile, source: Path) -> None:
        doing = f"uploading {file.path}"
        words = [self._helper_file, "receive", *_fence_words(fence), file.sha256, str(file.size), file.path]
        seconds = _STALL_SECONDS * self._slowness[machine.name]
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.send(machine, doing, words, lambda: _chunks(source, file.size), seconds)
        said, _ = parse_reply(machine, doing, answer)
        if said.startswith("refused "):
            detail = f": {last_lines(answer.stderr)}" if answer.stderr.strip() else ""
            raise StepError(
                f"{doing} to {machine.name}: {said.removeprefix('refused ')}{detail}",
                "check the node's free space, then run the command again, which verifies the downloads directory",
            )
        if said != "received":
            raise not_holder(machine, doing, said, fence)

    async def release(self, machine: Machine, fence: Fence) -> None:
        doing = "releasing the node"
        await self.install(machine)  # an interrupted release may have removed the helper
        said, _ = await self._helper(machine, doing, "release", *_fence_words(fence))
        if said.startswith("busy "):
            raise still_runs(machine, doing, said)
        if said.startswith(f"held {fence.run} "):
            raise not_holder(machine, doing, said, fence)

    async def close(self) -> None:
        await self._ssh.close()

    async def _helper(
        self, machine: Machine, doing: str, verb: str, *words: str, limit: float = 60, usual: float = 0
    ) -> tuple[str, bytes]:
        answer = await self._call(machine, doing, [self._helper_file, verb, *words], b"", limit, usual)
        return parse_reply(machine, doing, answer)

    async def _call(  # noqa: PLR0913, PLR0917 - as Ssh.call
        self, machine: Machine, doing: str, words: list[str], program: bytes, limit: float, usual: float = 0
    ) -> Answer:
        program = program if words else for_pipe(program)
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
                    f"the run may have been finished or aborted elsewhere; {SEE_LEASE}. If nobody does, run the "
                    "command again",
                ) from error
            raise

    @property
    def _helper_file(self) -> str:
        return f"{self._base}/{self._bundle.name}/helper.sh"


def _chunks(source: Path, size: int) -> Iterator[bytes]:
    """Exactly this many bytes, because the node waits for them."""
    fix = "check the downloads directory, then run the command again"
    try:
        with source.open("rb") as file:
            while chunk := file.read(min(size, _UPLOAD_CHUNK)):
                size -= len(chunk)
                yield chunk
    except OSError as error:
        raise StepError(f"cannot read {source}: {error.strerror}", fix) from error
    if size:
        raise StepError(f"{source} was truncated after it had been verified", fix)


def _unit(unit: str) -> str:
    if not UNIT.fullmatch(unit):
        raise ValueError(f"{unit!r} is not a unit's name")
    return unit


def _fence_words(fence: Fence) -> tuple[str, str, str]:
    return fence.run, str(fence.epoch), fence.owner
