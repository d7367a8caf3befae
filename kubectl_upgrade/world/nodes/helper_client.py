"""The client's side of `node/helper.sh`: each method runs it over ssh, and turns its one-line reply into a result.

The *bundle* is the set of scripts that we install on a node. A *fact* is a script that only reads, and an *action* is
one that changes the node, as a systemd *unit*. The *fence* is a file that names the only client that may start actions.
In every method, `doing` describes the request for error messages.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from kubectl_upgrade.model.errors import (
    AccessError,
    LockedError,
    NodeUnreachableError,
    PlanError,
    StepError,
)
from kubectl_upgrade.model.host.download_index import DownloadedFile
from kubectl_upgrade.node import fact_seconds
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import FactOutput, Fence, Machine, Nodes, UnitStatus
from kubectl_upgrade.world.nodes.bundle import ARGUMENT, Bundle, for_pipe, probe
from kubectl_upgrade.world.nodes.helper_answers import (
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
from kubectl_upgrade.world.nodes.received_file import Download
from kubectl_upgrade.world.ssh.client import Ssh
from kubectl_upgrade.world.ssh.errors import last_lines
from kubectl_upgrade.world.ssh.session import Answer

BASE = "/var/lib/upgrade-cp"
_LONGEST_FETCH = 14400  # seconds, for 8 GiB at 600 KiB/s; ssh itself notices a dead connection
_STALL_SECONDS, _UPLOAD_CHUNK = 300, 65536
# the line in which a slow node asks for longer time limits (report_slowness in lib/time-limits.sh)
_SLOWNESS = re.compile(rb"^upgrade-cp-slowness ([1-9]|10)$", re.MULTILINE)
# The most bytes that one `wait` collects. Our actions print far less, but a broken node must not fill our memory.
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
        """node name → the factor, from 1 to 10, by which a slow node has asked us to multiply time limits"""

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        if self._installed:  # the helper takes `FACT ARGUMENT… / FACT ARGUMENT…`
            words, program = [self._helper_file, "look", *" / ".join(facts).split(" ")], b""
        else:  # the scripts are piped to a shell, so nothing is written on the node
            words, program = [], probe(facts, self._bundle.binaries_url, self._bundle.containerd_url)
        limit = 20 + sum(fact_seconds(fact.partition(" ")[0]) + 5 for fact in facts)  # 5 s from SIGTERM to SIGKILL
        answer = await self._call(machine, "gathering facts", words, program, limit)
        try:
            results = dict(parse_fact(line) for line in answer.stdout.splitlines() if line.startswith(MARK))
        except ValueError as error:
            raise unexpected_answer(machine, "gathering facts", parse_failure(error)) from error
        if missing := [fact for fact in facts if fact.partition(" ")[0] not in results]:
            raise AccessError(
                f"gathering facts on {machine.name}: no result for {', '.join(missing)}; stderr: "
                f"{last_lines(answer.stderr)}",
                "run the command again; if it fails again, check the node for login scripts that print text or exit",
            )
        return results

    async def install(self, machine: Machine) -> None:
        if self._installed:
            await self._helper(machine, "looking for the bundle", "present")
            return
        doing = "installing the bundle"
        answer = await self._call(machine, doing, [], self._bundle.installation(self._base), limit=120)
        word, _ = parse_reply(machine, doing, answer)
        if word == "altered":
            directory = f"{self._base}/{self._bundle.name}"
            raise AccessError(
                f"{doing} on {machine.name}: {directory} exists, but has unexpected content, owner or permissions",
                f"find out who changed it; then remove it on the node (rm -r {directory}) and run the command again",
            )

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        """Reserve the node for this client, and return whether no action has run on it yet."""
        status, _ = await self._helper(machine, "setting the fence", "fence", *_fence_words(fence))
        if status not in ("raised", "raised unused"):
            raise not_holder(machine, "setting the fence", status, fence)
        return status == "raised unused"

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        doing = f"starting {action}"
        for arg in args:
            if not ARGUMENT.fullmatch(arg):
                raise PlanError(f"{doing} on {machine.name}: {arg!r} is not allowed as an argument", "correct the plan")
        status, _ = await self._helper(machine, doing, "start", *_fence_words(fence), _valid_unit(unit), action, *args)
        if status.startswith("busy "):
            raise still_runs(machine, doing, status)
        if status.startswith("refused "):
            raise StepError(
                f"{doing} on {machine.name}: systemd {status}; nothing was started",
                f"on {machine.name}, check systemctl status and journalctl -n 50; then run apply again",
            )
        if status not in ("started", "attached"):
            raise not_holder(machine, doing, status, fence)

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        """Wait up to `seconds` for the unit to end. Returns its state, and its output from the byte `offset` on."""
        doing = f"waiting for {unit}"
        output = b""
        while True:
            words = ("wait", _valid_unit(unit), str(seconds), str(offset + len(output)))
            status, data = await self._helper(machine, doing, *words, limit=seconds + 30, usual=seconds + 10)
            state, exit_code = parse_state(machine, doing, status)
            output += data
            if state == "running":
                output = whole_lines(output)
            # One reply has a size limit, so the rest of an ended unit's output takes further requests.
            has_more = state != "running" and len(data) >= LONGEST_OUTPUT
            if not has_more or len(output) >= _MOST_OUTPUT:
                text = output.decode(errors="replace")
                slowness = self._slowness[machine.name] if state == "running" else 1
                return UnitStatus(state, exit_code, text, offset + len(output), slowness)

    async def stop(self, machine: Machine, fence: Fence, unit: str) -> None:
        doing = f"stopping {unit}"
        status, _ = await self._helper(machine, doing, "stop", *_fence_words(fence), _valid_unit(unit))
        if status not in ("asked", "absent"):
            raise not_holder(machine, doing, status, fence)

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        doing = "sending requests to the copy of the cluster"
        words = [self._helper_file, "ask", *_fence_words(fence)]
        answer = await self._call(machine, doing, words, message, limit=170, usual=20)
        status, reply = parse_reply(machine, doing, answer)
        if status not in ("replies", "absent"):
            raise not_holder(machine, doing, status, fence)
        return reply if status == "replies" else None

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        doing = f"fetching {name}"
        words = [self._helper_file, "fetch", *_fence_words(fence), version, name]
        download = Download(target, MARK)
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.stream(machine, doing, words, download.take, _LONGEST_FETCH)
        status, _ = parse_reply(machine, doing, replace(answer, stdout=download.head))
        if status == "absent":
            raise StepError(
                f"{doing} from {machine.name}: the node has no backup of this run for {version}",
                f"check /var/backups/upgrade-cp on {machine.name}, or run apply without --backup-to",
            )
        if not status.startswith("sends "):
            raise not_holder(machine, doing, status, fence)
        announced = status.removeprefix("sends ")
        if announced != str(download.size):
            raise NodeUnreachableError(
                f"{doing} from {machine.name}: the node announced {announced} bytes, but {download.size} arrived",
                "run apply again",
            )
        return download.sha256

    async def upload(self, machine: Machine, fence: Fence, file: DownloadedFile, source: Path) -> None:
        doing = f"uploading {file.path}"
        words = [self._helper_file, "receive", *_fence_words(fence), file.sha256, str(file.size), file.path]
        seconds = _STALL_SECONDS * self._slowness[machine.name]
        with self._missing_helper_explained(machine, doing):
            answer = await self._ssh.send(machine, doing, words, lambda: _chunks(source, file.size), seconds)
        status, _ = parse_reply(machine, doing, answer)
        if status.startswith("refused "):
            detail = f": {last_lines(answer.stderr)}" if answer.stderr.strip() else ""
            raise StepError(
                f"{doing} to {machine.name}: {status.removeprefix('refused ')}{detail}",
                "check the node's free space, then run the command again, which verifies the downloads directory",
            )
        if status != "received":
            raise not_holder(machine, doing, status, fence)

    async def release(self, machine: Machine, fence: Fence) -> None:
        doing = "releasing the node"
        await self.install(machine)  # an interrupted release may have removed the helper
        status, _ = await self._helper(machine, doing, "release", *_fence_words(fence))
        if status.startswith("busy "):
            raise still_runs(machine, doing, status)
        # Another run's fence is no error, because this run then has nothing to release. A takeover of this run is.
        if status.startswith(f"held {fence.run} "):
            raise not_holder(machine, doing, status, fence)

    async def close(self) -> None:
        await self._ssh.close()

    async def _helper(
        self, machine: Machine, doing: str, verb: str, *words: str, limit: float = 60, usual: float = 0
    ) -> tuple[str, bytes]:
        """Run a verb of helper.sh, and return its status line and data. `usual` is its normal duration."""
        answer = await self._call(machine, doing, [self._helper_file, verb, *words], b"", limit, usual)
        return parse_reply(machine, doing, answer)

    async def _call(  # noqa: PLR0913, PLR0917 - as Ssh.call
        self, machine: Machine, doing: str, words: list[str], program: bytes, limit: float, usual: float = 0
    ) -> Answer:
        """Run the command `words` with `program` as its input; without words, run `program` as a shell script."""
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
    """Read exactly `size` bytes of the file, or raise StepError: the node waits until it has received that many."""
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


def _valid_unit(unit: str) -> str:
    if not UNIT.fullmatch(unit):
        raise ValueError(f"{unit!r} is not a unit's name")
    return unit


def _fence_words(fence: Fence) -> tuple[str, str, str]:
    return fence.run, str(fence.epoch), fence.owner
