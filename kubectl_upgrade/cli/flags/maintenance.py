"""The flags of `plan` for node maintenance: operating system updates, containerd and reboots."""

import re
from dataclasses import replace
from typing import Annotated, Literal

from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.plan.types import CONTAINERD_MINOR
from kubectl_upgrade.planner.options import Maintenance, Options

# `none` overrides the setting
OsUpdates = Literal["security", "all", "none"]


Reboot = Literal["needed", "always", "never"]


OsUpdatesFlag = Annotated[
    OsUpdates | None,
    Topic.MAINTENANCE.flag(
        "--os-updates",
        help="Install operating system updates while nodes are drained. Without a value, only security updates. "
        "Without --to, Kubernetes is not upgraded.",
        show_default=False,
    ),
]
RebootFlag = Annotated[
    Reboot | None,
    Topic.MAINTENANCE.flag(
        "--reboot",
        help="Reboot nodes while they are drained. Default: only nodes that need it after --os-updates. Without --to, "
        "Kubernetes is not upgraded.",
        show_default=False,
    ),
]
ContainerdFlag = Annotated[
    str | None,
    Topic.MAINTENANCE.flag(
        "--containerd",
        metavar="VERSION",
        help="Move nodes to this version of containerd, such as 2.3 or 2.3.8, and reboot them. Without --to, "
        "Kubernetes is not upgraded.",
    ),
]


def with_containerd(options: Options, containerd: str | None, reboot: Reboot | None, *, version: str) -> Options:
    """Add `--containerd` to the options. `version` is the requested version of Kubernetes, if any."""
    if containerd is None:
        return options
    if not re.fullmatch(rf"v?{CONTAINERD_MINOR}(\.(0|[1-9][0-9]{{0,3}}))?", containerd):
        raise UsageError(
            f"--containerd: {containerd!r} is not a version of containerd from 1.6 to 2.x",
            fix="give a minor or a patch version: --containerd 2.3, or --containerd 2.3.8",
        )
    maintenance = options.maintenance or Maintenance()
    if not maintenance.reboots:
        raise UsageError(
            "--containerd needs a reboot, because running containers keep the old shim",
            fix="remove --reboot never" if reboot else "override the setting `reboot` with --reboot needed",
        )
    release = ContainerdRelease(containerd.removeprefix("v"))
    return replace(options, maintenance=replace(maintenance, containerd=release), same_version=not version)


def maintenance_of(os_updates: OsUpdates | None, reboot: Reboot | None) -> Maintenance | None:
    """The maintenance that the flags and settings ask for, or None.

    The `reboot` setting only applies together with updates. Raises UsageError for flags that would have no effect.
    """
    if os_updates == "none" and reboot is None:
        return None
    settings = Settings(config_path())
    take = settings.chosen("osUpdates", os_updates).value
    when = settings.chosen("reboot", reboot).value
    if take != "none":
        return Maintenance(updates=take, reboot=when)
    if reboot == "never":
        raise UsageError("--reboot never has no effect without updates", fix="add --os-updates, or remove the flag")
    return Maintenance(reboot=when) if reboot else None


def only_maintains(os_updates: OsUpdates | None, reboot: Reboot | None, *, version: str) -> bool:
    """Whether Kubernetes keeps its version, which it does if these flags are given without a target version.

    A forgotten `--to` then does too little instead of too much.
    """
    return not version and (os_updates not in {None, "none"} or reboot is not None)
