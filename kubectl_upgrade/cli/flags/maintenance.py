"""The flags of `plan` for node maintenance: operating system updates and reboots."""

from __future__ import annotations

from enum import Enum
from typing import Annotated, TypeAlias

import typer

from kubectl_upgrade.cli import topics
from kubectl_upgrade.cli.config import Settings, config_path
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.planner.options import Maintenance


class OsUpdates(Enum):
    """Values of `--os-updates`. `none` overrides the setting."""

    SECURITY = "security"
    ALL = "all"
    NONE = "none"


class Reboot(Enum):
    """Values of `--reboot`."""

    NEEDED = "needed"
    ALWAYS = "always"
    NEVER = "never"


OsUpdatesFlag: TypeAlias = Annotated[
    OsUpdates | None,
    typer.Option(
        "--os-updates",
        help="Install operating system updates while nodes are drained. Without a value, only security updates. "
        "Without --to, Kubernetes is not upgraded.",
        show_default=False,
        rich_help_panel=topics.MAINTENANCE,
    ),
]
RebootFlag: TypeAlias = Annotated[
    Reboot | None,
    typer.Option(
        "--reboot",
        help="Reboot nodes while they are drained. Default: only nodes that need it after --os-updates. Without --to, "
        "Kubernetes is not upgraded.",
        show_default=False,
        rich_help_panel=topics.MAINTENANCE,
    ),
]


def maintenance_of(os_updates: OsUpdates | None, reboot: Reboot | None) -> Maintenance | None:
    """The maintenance that the flags and settings ask for, or None.

    The `reboot` setting only applies together with updates. Raises UsageError for flags that would have no effect.
    """
    settings = Settings(config_path())
    take = settings.chosen("osUpdates", os_updates and os_updates.value).value
    when = settings.chosen("reboot", reboot and reboot.value).value
    if take != OsUpdates.NONE.value:
        return Maintenance(updates=take, reboot=when)
    if reboot is Reboot.NEVER:
        raise UsageError("--reboot never has no effect without updates", fix="add --os-updates, or remove the flag")
    return Maintenance(reboot=when) if reboot else None


def only_maintains(os_updates: OsUpdates | None, reboot: Reboot | None, *, version: str) -> bool:
    """Whether Kubernetes keeps its version, which it does if these flags are given without a target version.

    A forgotten `--to` then does too little instead of too much.
    """
    return not version and (os_updates not in {None, OsUpdates.NONE} or reboot is not None)
