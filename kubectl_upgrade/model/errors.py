"""Errors that users see, and their exit codes.

UpgradeError
├── UsageError          2  wrong flags or a missing file
├── PlanError           3  the plan is invalid, unsafe or stale
├── PreflightError      4  a check blocks
├── StepError           5  a step failed or is still running
│   ├── NodeBusyError      another action is running on the node
│   └── NodeSkippedError   a worker could not be drained and is skipped
├── AccessError         6  a node or the API cannot be reached
│   ├── NodeUnreachableError
│   │   └── LoginError
│   └── ApiError
│       ├── ConnectTimeoutError
│       ├── RenewalError
│       ├── NotFoundError
│       └── ConflictError
├── LockedError         7  another client holds the lock
├── OutageError         9  the run has finished, but an application is down
└── StoppedError        8  stopped on request
    ├── WindowClosedError  stopped until a maintenance window opens
    ├── AlreadyDoneError   0  this plan has already been applied
    └── TerminatedError  143  SIGTERM in a campaign
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from http import HTTPStatus

from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.text.redaction import redacted


class UpgradeError(Exception):
    """`message` says what the tool was doing, where, and what the result was; `fix` says what to do next.

    Callers add details with `add_note` and leave the message as it is.
    """

    exit_code = 1
    resumable = False
    """whether applying the same plan again continues from here once the cause is fixed"""

    def __init__(self, message: str, fix: str = "", *, resumable: bool | None = None) -> None:
        # it may quote ssh, the API server or any other program
        self.message = redacted(message)
        super().__init__(self.message)
        self.fix = fix
        self.apply_again = ""
        """the command that applies the plan again, as it is typed"""
        self.downtime = ""
        """the sentence about the workloads that were down during the run"""
        self.approval = ""
        """the value of --approve with which a campaign continues from here"""
        if resumable is not None:
            self.resumable = resumable

    def add_note(self, note: str) -> None:
        """Add a detail, with secrets redacted."""
        super().add_note(redacted(note))

    def __str__(self) -> str:
        """The message with its notes."""
        return "\n".join((self.message, *getattr(self, "__notes__", ())))


class UsageError(UpgradeError):
    """Wrong flags or a missing file."""

    exit_code = 2


class PlanError(UpgradeError):
    """The plan is invalid, unsafe or stale."""

    exit_code = 3


class PreflightError(UpgradeError):
    """A check blocks the upgrade."""

    exit_code = 4
    resumable = True


@dataclass(frozen=True, slots=True)
class StepOutput:
    """All that a failed action or hook has printed."""

    text: str
    where: str
    """how the error's fix refers to it"""


class StepError(UpgradeError):
    """A step failed, or is still running after its timeout."""

    exit_code = 5
    resumable = True
    awaited: Awaited | None = None
    """set if a wait or an action has failed, until its cause has been added"""
    output: StepOutput | None = None

    def with_awaited(self, awaited: Awaited) -> StepError:
        """Mark this as the error of a wait for these nodes and pods."""
        self.awaited = awaited
        return self

    def with_output(self, text: str, where: str) -> StepError:
        """Attach the whole output, and tell the operator where it is."""
        self.output = StepOutput(text, where)
        self.fix += f" (full output: {where})" if where else ""
        return self


@contextmanager
def awaiting(awaited: Callable[[], Awaited]) -> Iterator[None]:
    """Say which nodes and pods a wait in this block is waiting for, if it fails."""
    try:
        yield
    except StepError as error:
        error.awaited = awaited()
        raise


class NodeBusyError(StepError):
    """The node runs one action at a time, and `unit` is still running."""

    def __init__(self, message: str, fix: str = "", *, unit: str = "") -> None:
        super().__init__(message, fix)
        self.unit = unit


class NodeSkippedError(StepError):
    """A worker could not be drained, and the plan allows continuing with the others."""


class AccessError(UpgradeError):
    """A node or the API cannot be reached."""

    exit_code = 6
    resumable = True


class NodeUnreachableError(AccessError):
    """ssh did not connect, or sudo refused."""

    final = False


class LoginError(NodeUnreachableError):
    """The client could not get a root shell on a node.

    `cause` and `advice` are the same for all nodes with this problem. `output` is what ssh or sudo printed, and
    `command` follows the advice for this node. `final`: another attempt by this process cannot succeed.
    """

    def __init__(  # noqa: PLR0913 - the parts of the message
        self, doing: str, cause: str, advice: str, *, output: str = "", command: str = "", final: bool = False
    ) -> None:
        message = f"{doing}: {cause}" + (f"; {output}" if output else "")
        super().__init__(message, f"{advice}: {command}" if command else advice)
        self.cause = cause
        self.advice = advice
        self.output = output
        self.command = command
        self.final = final


class ApiError(AccessError):
    """The API server refused, failed or did not answer.

    `status`: the HTTP status code, or 0 if there was no response. `starting`: the server may have refused only because
    it is starting, since it rejects every request until it has loaded its RBAC rules, and tokens until it has reached
    the identity provider. `retry_after`: how many seconds the server asks us to wait. `timed_out`: the connection
    stayed open, but no response arrived in time.
    """

    def __init__(  # noqa: PLR0913 - the details of an API server's refusal
        self,
        message: str,
        fix: str = "",
        *,
        status: int = 0,
        reason: str = "",
        starting: bool = False,
        retry_after: int = 0,
        timed_out: bool = False,
    ) -> None:
        super().__init__(message, fix)
        self.status = status
        self.reason = reason
        self.starting = starting
        self.retry_after = retry_after
        self.timed_out = timed_out

    @property
    def is_forbidden(self) -> bool:
        """Whether the server has denied the request, and not merely because it is starting."""
        return self.status == HTTPStatus.FORBIDDEN and not self.starting


class ConnectTimeoutError(ApiError):
    """The connection was neither accepted nor refused, so the request was not sent."""


class RenewalError(ApiError):
    """The credential has expired and could not be renewed, so the request was not sent."""


class NotFoundError(ApiError):
    """HTTP 404: the object does not exist."""


class ConflictError(ApiError):
    """HTTP 409: the object exists already, or has changed since it was read."""


class LockedError(UpgradeError):
    """Another run holds the cluster or a node."""

    exit_code = 7


class OutageError(UpgradeError):
    """The run has finished and cleaned up, but a workload that was Ready before it has no Ready pod."""

    exit_code = 9


class StoppedError(UpgradeError):
    """Stopped at a safe point, either on request or because the plan pauses here."""

    exit_code = 8
    resumable = True
    only_is_done = False
    """the run has stopped because the workers of --only are done"""
    next_pause_after: str | None = None
    """set if the run has reached --pause-after: that flag's value for the rest of the run, or empty for none"""


class AlreadyDoneError(StoppedError):
    """The plan has already been applied, so there is nothing to do."""

    exit_code = 0
    resumable = False


class TerminatedError(StoppedError):
    """SIGTERM in a campaign. A scheduler must be able to tell a deleted pod from a pause."""

    exit_code = 143


class WindowClosedError(StoppedError):
    """Stopped because no further node fits into the maintenance window. The next window starts at `opens`."""

    def __init__(self, message: str, fix: str, opens: datetime) -> None:
        super().__init__(message, fix)
        self.opens = opens
