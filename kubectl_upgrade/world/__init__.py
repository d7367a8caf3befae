"""The interface to everything outside the process: nodes, the API server, time, the state directory and hooks.

All I/O is in coroutines, so that one event loop can run either the real world or the simulation.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Literal, Protocol

from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.host.download_index import DownloadedFile, VerifiedDownloads
from kubectl_upgrade.text.redaction import redacted

type Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Machine:
    """A node's name, and the address that ssh connects to."""

    name: str
    address: str


@dataclass(frozen=True, slots=True)
class Fence:
    """A client's exclusive claim to change a node. A node has at most one fence at a time."""

    run: str
    """32 hexadecimal digits"""
    epoch: int
    """starts at 1; each take-over of the run raises it"""
    owner: str
    """16 hexadecimal digits of the hash of the holder's nonce; distinguishes two clients that take over at once"""


@dataclass(frozen=True, slots=True)
class FactOutput:
    """What a fact's script printed on a node, with secrets redacted. A script sends documents in base64."""

    exit_code: int
    text: str

    def __post_init__(self) -> None:
        object.__setattr__(self, "text", redacted(self.text))


@dataclass(frozen=True, slots=True)
class UnitStatus:
    """The state of an action's systemd unit."""

    state: Literal["absent", "running", "exited", "interrupted", "stopped"]
    """without an exit code, it was `interrupted` by a reboot, or `stopped` by something else on the node"""
    exit_code: int | None
    output: str
    """printed since the requested offset, with secrets redacted"""
    offset: int
    """the offset for the next request, in bytes"""
    slowness: int = 1
    """while the action runs: the factor by which the node extends its time limits"""

    def __post_init__(self) -> None:
        object.__setattr__(self, "output", redacted(self.output))


# the files of a backup, and the file with their checksums
BACKUP_SUMS = "SHA256SUMS"
BACKUP_PARTS = ("etcd.db", "kubernetes.tar", "etcdutl")


class Nodes(Protocol):
    """Runs this tool's own scripts on nodes: facts and actions, with allow-listed arguments.

    All methods raise NodeUnreachableError when ssh or sudo fails.
    """

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        """Run facts in one round trip. They change nothing on the node and leave nothing there.

        A fact is the name of a script in node/facts, followed by its arguments. The result's keys are the names alone.
        """

    async def install(self, machine: Machine) -> None:
        """Install the bundle (helper and actions) on the node, or verify the one that is there."""

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        """Make this fence the node's holder. Return whether the node has no record of any action.

        It replaces a lower epoch of the same run. LockedError when another run, a higher epoch, or another owner of the
        same epoch holds the node.
        """

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        """Start an action (the name of a script in node/actions) as a systemd unit, unless that unit exists already.

        LockedError unless this fence holds the node.
        """

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        """Wait on the node until the unit ends, for at most `seconds` (0 to 30), and return its status."""

    async def stop(self, machine: Machine, fence: Fence, unit: str) -> None:
        """Ask the unit's action to end, without waiting for that. Only trials and forecasts obey.

        LockedError unless this fence holds the node.
        """

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        """Pass a message of text lines to the running action, and return its reply; None if no action listens.

        Neither is logged or stored. LockedError unless this fence holds the node.
        """

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        """Copy one file of this run's backup (BACKUP_SUMS, BACKUP_PARTS) to `target`, and return its sha256 as text.

        For an on-demand backup, pass its whole name as `version`.
        Only the current user can read `target`. The file is streamed, because it may be as large as etcd's database.
        LockedError unless this fence holds the node; StepError when the node has no such backup or `target` cannot be
        written.
        """

    async def upload(self, machine: Machine, fence: Fence, file: DownloadedFile, source: Path) -> None:
        """Stream a file that the action upload-files has listed. It times out only if the transfer stalls.

        LockedError unless this fence holds the node; StepError if the file has changed, or cannot be read or written.
        """

    async def release(self, machine: Machine, fence: Fence) -> None:
        """Remove the fence, the records of units and the bundle. Do nothing when another run holds the node.

        A lower epoch of the same run is removed too. LockedError when a higher epoch, or another owner of the same
        epoch, holds the node; StepError while an action runs there.
        """

    async def close(self) -> None:
        """Close the connections. Actions on nodes continue."""


class Cluster(Protocol):
    """Requests to the API server: raw objects by path (`/api/v1/nodes/cp1`).

    All methods raise ApiError: NotFoundError for 404, ConflictError for 409, and status 0 when no answer came.
    """

    async def get(self, path: str) -> Json:
        """One object, or a raw endpoint such as /version."""

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        """All items of a collection, page by page, filtered by label and field selectors."""

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        """Return `keep(item)` for each item of a collection, without the results that are None.

        Items are decoded one at a time, because 50,000 pods would take too much memory. `keep` must be a pure function:
        it may run in a thread. `shape` is a TypedDict of the fields that `keep` reads: only those are decoded then,
        which is four times as fast.
        """

    async def dry_run_create(self, path: str, body: Json) -> Json:
        """Create an object as a dry run: the server validates it and asks admission webhooks, but does not store it."""

    async def dry_run_patch(self, path: str, body: Json) -> Json:
        """Patch an object as a dry run."""

    async def create(self, path: str, body: Json) -> Json:
        """POST an object to a collection, or to a subresource such as …/pods/p/eviction."""

    async def patch(self, path: str, body: Json) -> Json:
        """JSON merge patch; metadata.uid and metadata.resourceVersion in the body are preconditions."""

    async def delete(self, path: str, *, uid: str, version: str = "") -> None:
        """Delete the object if it has this uid and, if given, this resourceVersion; ConflictError if not."""

    async def close(self) -> None:
        """Close the connections."""


class Clock(Protocol):
    """The only source of time, so that the simulation can replace it."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary start. They never go back."""

    def now(self) -> datetime:
        """The wall clock in UTC, for messages and records.

        No step may depend on the clocks of two machines: they differ, and the check clock-skew measures by how much.
        """

    async def sleep(self, seconds: float) -> None:
        """Wait for this many seconds."""


class RealClock(Clock):
    """The clock of this machine."""

    def monotonic(self) -> float:
        return time.monotonic()

    def now(self) -> datetime:
        return datetime.now(UTC)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


class Journal(Protocol):
    """The history of one run in the state directory. The engine writes an entry before and after each action."""

    run: str
    """run id, 32 hexadecimal digits"""
    nonce: str
    """the secret that allows its holder to resume the run"""
    digest: str
    """the digest of the plan, as it was given to `begin` or `adopt`"""
    damaged: str
    """the file that the damaged end of the history was moved to; empty when there was no damage"""

    async def append(self, entry: Json) -> None:
        """Write one entry to disk. StepError when that fails; the history is unchanged then."""

    async def entries(self) -> Sequence[Json]:
        """All undamaged entries, oldest first."""

    async def keep(self, name: str, text: str) -> str:
        """Save a text in the run's directory, such as the output of a failed step, and return its path, if any."""

    async def finish(self) -> None:
        """Mark the run as finished, so that it cannot be resumed. The history stays."""

    async def close(self) -> None:
        """Close the files and release the lock on the cluster's directory."""


@dataclass(frozen=True, slots=True)
class KnownRun:
    """An unfinished run in the state directory, read without a lock."""

    cluster_uid: str
    run: str
    nonce: str
    """empty when the file that holds it is damaged"""
    entries: Sequence[Json]


@dataclass(frozen=True, slots=True)
class KnownNodes:
    """A cluster's nodes, as a command has seen them."""

    control_planes: tuple[Machine, ...]
    workers: tuple[Machine, ...]


class State(Protocol):
    """The local state: one directory per cluster, named by its uid, with one subdirectory per run."""

    async def unfinished(self, cluster_uid: str = "") -> Sequence[KnownRun]:
        """Read the unfinished run of this cluster, or of each one. Another process may be working on it."""

    async def last_run(self, cluster_uid: str) -> Sequence[Json]:
        """The journal of the cluster's latest completed run. Empty if there is none, or if it cannot be read."""

    async def remember_nodes(self, ca_hash: str, nodes: KnownNodes) -> None:
        """Save them for a repair without the API. A state directory that cannot be written is no error."""

    async def begin(self, cluster_uid: str, digest: str) -> Journal:
        """Start a run with a new id and nonce. LockedError while another local process works on this cluster."""

    async def adopt(self, cluster_uid: str, run: str, digest: str) -> Journal:
        """Continue a run that was started here or on another machine, with a new nonce.

        Its history is there if this machine has it. LockedError as in `begin`.
        """

    async def resume(self, cluster_uid: str) -> Journal | None:
        """Open the unfinished run of this cluster; None without one. LockedError as in `begin`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HookCall:
    """One start of a hook."""

    name: str
    """such as `before-drain`: the name of its file"""
    file: str
    """`sha256:…` of the file"""
    node: str
    environment: Mapping[str, str]
    """variables that are added to the operator's environment"""
    limit_seconds: int


class Hooks(Protocol):
    """The operator's own scripts, which run on this machine."""

    async def found(self, names: Sequence[str]) -> Mapping[str, str]:
        """Name of each of these hooks that exists → `sha256:…` of its file. UsageError if one may not run."""

    async def require(self, name: str, file: str) -> None:
        """PlanError unless the hook exists with this hash, and only the operator or root may change it."""

    async def run(self, call: HookCall, progress: Callable[[str], None]) -> int | None:
        """Run a hook and return its exit code, or None if it timed out. Raises PlanError like `require`.

        `progress` receives its output in whole lines, with secrets redacted. When this returns, all processes that the
        hook started have been terminated.
        """


class Downloads(Protocol):
    """The directory that the operator has named with --downloads-dir."""

    async def verify(self, pinned: str = "") -> VerifiedDownloads:
        """Compare all files with the index, once. PreflightError if one differs; PlanError for another digest."""

    def path(self, file: DownloadedFile) -> Path:
        """Where a file is on this machine."""


@dataclass(frozen=True, slots=True)
class World:
    """Everything outside the process."""

    nodes: Nodes
    cluster: Cluster
    clock: Clock
    state: State
    hooks: Hooks
    context: str = ""
    """the kubeconfig context that selects the cluster; empty if none does"""
    probe: Cluster | None = None
    """a client that never retries, for the availability probe; None: `cluster` never retries either"""
    downloads: Downloads | None = None
    pod_uid: str = ""
    """uid of the pod in which this process runs; empty outside of a pod"""
    runs_on: Callable[[Machine], bool] = lambda _: False
    """whether this process runs directly on that node"""

    async def close(self) -> None:
        """Close all connections, ignoring errors."""
        for part in (self.nodes, self.cluster, self.probe):
            if part is not None:
                with suppress(UpgradeError):
                    await part.close()
