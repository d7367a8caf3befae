"""A campaign as the operator names it, and the state of its run as the lock records it.

A *campaign* is a named round of unattended upgrades, in which a scheduler can safely repeat the same `apply`. After a
pause or a failure, it continues only with an *approval*: a value for --approve that identifies that one stop.
"""

import hashlib
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Literal

import msgspec

from kubectl_upgrade.engine.run_state.stored_json import decode_json
from kubectl_upgrade.model.errors import StepError, StoppedError, UpgradeError, UsageError
from kubectl_upgrade.world import Fence

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
_APPROVAL = re.compile(r"[a-z0-9][a-z0-9.-]{0,99}@[0-9a-f]{8}")


def approval_for(stage: str, fence: Fence, failed: Iterable[str]) -> str:
    """The value of --approve for one stop, as `STAGE@ID`. `failed`: the targets that have failed in this apply.

    Every apply of a campaign raises the fence's epoch, so no other stop has this ID, in this cluster or in another one.
    The ID also changes if another target fails before the apply exits.
    """
    stop = " ".join((fence.run, str(fence.epoch), fence.owner, *sorted(failed)))
    return f"{stage}@{hashlib.sha256(stop.encode()).hexdigest()[:8]}"


def approval_for_result(run: str) -> str:
    """The value of --approve that accepts the outage with which this run has finished."""
    return f"result@{hashlib.sha256(run.encode()).hexdigest()[:8]}"


@dataclass(frozen=True, slots=True)
class Campaign:
    """The values of --campaign and --approve."""

    name: str
    approved: frozenset[str] = frozenset()

    @staticmethod
    def of(name: str | None, approve: Iterable[str] = ()) -> Campaign | None:
        """Validate the flags. None without --campaign. An empty name, as from an unset variable, is an error."""
        approved = frozenset(word.strip() for words in approve for word in words.split(","))
        if approved and not name:
            raise UsageError(
                "--approve needs --campaign", fix="add the campaign's name; without one, `apply` continues any pause"
            )
        if name is not None and not NAME.fullmatch(name):
            raise UsageError(
                f"--campaign {name!r} is not a valid name",
                fix="use at most 63 letters, digits, dots, dashes and underscores, such as 2027-01",
            )
        for word in sorted(approved):
            if not _APPROVAL.fullmatch(word):
                raise UsageError(
                    f"--approve {word!r} does not identify a pause or a failure",
                    fix="once the run has stopped, pass the STAGE@ID that `status` prints, such as canary@5d41402a",
                )
        return Campaign(name, approved) if name else None


@dataclass(frozen=True, slots=True, kw_only=True)
class CampaignState:
    """What the lock says about the campaign that its run belongs to."""

    name: str
    state: Literal["running", "waiting", "paused", "failed", "manual"] = "running"
    """`running` includes a run whose client was killed. `manual`: an operator continued it without --campaign"""
    at: str = ""
    """`hop/stage` of the stop"""
    approval: str = ""
    """the value of --approve that continues a paused or failed run"""
    message: str = ""
    changed: bool = False
    """the run had changed a node when it stopped. While the state is `running`, true means that the run is retrying a
    failure that changed a node"""
    failed_units: tuple[str, ...] = ()
    """systemd units whose failure has been reported, so that an approval covers them"""

    @property
    def needs_approval(self) -> bool:
        return self.state in {"paused", "failed"}

    def may_retry(self, unit: str) -> bool:
        """May a failed action start again? Not if it failed while no client was attached: nobody has approved that."""
        return self.state == "manual" or unit in self.failed_units

    def encode(self) -> str:
        """The value of the lock's annotation."""
        return msgspec.json.encode(self).decode()

    @staticmethod
    def decode(text: str) -> CampaignState | None:
        """Parse the annotation. It is untrusted, and operators copy the name and the approval into commands, so an
        invalid one counts as no campaign.
        """
        state = decode_json(text, CampaignState)
        if state is None:
            return None
        valid = NAME.fullmatch(state.name) and (not state.needs_approval or _APPROVAL.fullmatch(state.approval))
        return state if valid else None

    def resumed(self, campaign: Campaign) -> CampaignState:
        """The state once a client of the campaign continues the run. Raises the recorded stop unless it is approved."""
        if self.needs_approval and self.approval not in campaign.approved:
            raise self._recorded_stop()
        retrying = self.changed and self.state in {"failed", "running"}
        return CampaignState(name=self.name, changed=retrying, failed_units=self.failed_units)

    def continued_manually(self) -> CampaignState:
        """The state once an operator continues or aborts the run without --campaign."""
        return replace(self, state="manual", at="", approval="", message="")

    def _recorded_stop(self) -> UpgradeError:
        error: UpgradeError
        if self.state == "paused":
            error = StoppedError(f"campaign {self.name} is paused at {self.at}: {self.message}", "check the cluster")
        else:
            error = StepError(f"campaign {self.name} has failed at {self.at}: {self.message}", "fix the cause")
        self.add_approval_advice(error)
        return error

    def add_approval_advice(self, error: UpgradeError) -> None:
        """Add to the error how the campaign continues."""
        if self.needs_approval and error.resumable:
            error.approval = self.approval
            error.fix = f"{error.fix}; the campaign continues only with --approve {self.approval}".removeprefix("; ")
