"""Builds every `apply` command that continues a run, so that a copied one does what the operator has asked for.

cli/terminal/suggested.py adds the connection flags when the command is printed.
"""

import shlex
from dataclasses import dataclass, fields, replace
from pathlib import Path

from kubectl_upgrade.model.errors import StoppedError, UpgradeError

# placeholders for paths that are not known
SOME_PLAN, SOME_DIRECTORY = "PLAN", "DIR"


@dataclass(slots=True, kw_only=True)
class ApplyCommand:
    """The arguments of `apply` for one plan. Each field except `file` is the flag of that name."""

    file: str = SOME_PLAN
    digest: str = ""
    campaign: str = ""
    approve: tuple[str, ...] = ()
    take_over: str = ""
    pause_after: str = ""
    only: tuple[str, ...] = ()
    ignore_workload: tuple[str, ...] = ()
    backup_to: str = ""
    progress: str = ""
    verbose: bool = False
    yes: bool = False

    def __str__(self) -> str:
        words = ["kubectl", "upgrade-cp", "apply", f"./{self.file}" if self.file.startswith("-") else self.file]
        for field in fields(self)[1:]:
            flag, value = f"--{field.name.replace('_', '-')}", getattr(self, field.name)
            if value is True:
                words.append(flag)
            elif isinstance(value, tuple):
                words += [word for argument in value for word in (flag, argument)]
            elif value:
                words += [flag, value]
        return shlex.join(words)

    def note_run_acquired(self) -> None:
        """The run now belongs to this client, so its takeover is complete and its approvals are used."""
        self.take_over, self.approve = "", ()

    def after(self, error: UpgradeError) -> ApplyCommand:
        """The command that continues after this error. It lacks a limit only if that limit has caused the stop."""
        command = replace(self)
        if error.approval:
            command.approve = (error.approval,)
        if isinstance(error, StoppedError):
            if error.only_is_done:
                command.only = ()
            if error.next_pause_after is not None:
                command.pause_after = error.next_pause_after
        return command

    def for_later(self) -> ApplyCommand:
        """What still applies in another terminal and directory of this machine."""
        return ApplyCommand(
            file=self.file if self.file == SOME_PLAN else str(Path(self.file).absolute()),
            digest=self.digest,
            campaign=self.campaign,
            pause_after=self.pause_after,
            only=self.only,
            ignore_workload=self.ignore_workload,
            backup_to=self.backup_to and str(Path(self.backup_to).absolute()),
        )

    def for_others(self) -> ApplyCommand:
        """What another machine may adopt from the lock: only flags that make a run do less, and no paths."""
        return ApplyCommand(
            digest=self.digest,
            pause_after=self.pause_after,
            only=self.only,
            backup_to=self.backup_to and SOME_DIRECTORY,
        )

    def with_choices_of(self, typed: ApplyCommand | None) -> ApplyCommand:
        """The recorded command, with what the operator has just asked for in a call that lacked the run's plan."""
        if typed is None:
            return self
        return replace(
            self,
            pause_after=typed.pause_after or self.pause_after,
            only=typed.only or self.only,
            ignore_workload=typed.ignore_workload or self.ignore_workload,
            backup_to=typed.backup_to or self.backup_to,
        )
