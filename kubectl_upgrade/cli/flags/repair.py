"""The flags of `plan --repair`."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Annotated

import typer

from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.model.errors import UsageError

# the other parameters of `plan` that a repair uses
_SHARED = frozenset({"repair", "restore", "host", "output", "exclude", "waive", "waive_until", "no_trial"})


@dataclass(frozen=True, kw_only=True)
class RepairFlags:
    """The annotation of a field defines its flag."""

    repair: Annotated[
        bool,
        Topic.REPAIR.flag("--repair", help="Diagnose the control plane over ssh, and plan its repair. Needs no API."),
    ] = False
    host: Annotated[
        list[str] | None,
        Topic.REPAIR.flag("--host", metavar="ADDRESS", help="With --repair: a node to start from; repeatable."),
    ] = None
    restore: Annotated[
        str | None,
        Topic.REPAIR.flag(
            "--restore",
            metavar="BACKUP|PATH",
            help="With --repair: restore this backup, or a snapshot on a control plane.",
        ),
    ] = None

    def check(self, context: typer.Context, connection: Collection[str]) -> None:
        """Raise UsageError for a flag that would have no effect. `connection`: the names of the connection's flags."""
        if not self.repair:
            if self.host or self.restore is not None:
                raise UsageError("--host and --restore apply only to a repair", fix="add --repair")
            return
        for parameter in context.command.params:
            source = context.get_parameter_source(parameter.name or "")
            if parameter.default is False and not context.params.get(parameter.name or ""):
                continue  # such as --surge=false
            if parameter.name not in {*_SHARED, *connection} and source and source.name == "COMMANDLINE":
                raise UsageError(
                    f"{parameter.opts[0]} cannot be combined with --repair",
                    fix="repair the cluster first, then create another plan",
                )
