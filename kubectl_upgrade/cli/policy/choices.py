"""Collects the choices of one call of `plan` or `check` from its flags and its policy file.

The modules that read a policy are imported only if there is one.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import PreflightError, UsageError

if TYPE_CHECKING:
    from pathlib import Path

    import typer

    from kubectl_upgrade.cli.flags.choices import PlanFlags
    from kubectl_upgrade.cli.flags.planning import ProbeWorkers
    from kubectl_upgrade.cli.policy.read import PolicySource
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.planner.options import Options

# check → the flags whose values it judges
_JUDGED_FLAGS = {
    "known-minor": ("--to",),
    "versions-at-most-target": ("--to",),
    "upgrade-path": ("--to", "--via"),
    "known-bad-patch": ("--to", "--via"),
    "containerd-offered": ("--containerd",),
}


@dataclass(frozen=True, slots=True)
class Choices:
    """What `plan` and `check` need to inspect a cluster."""

    requested: RequestedVersion
    options: Options
    probe_workers: ProbeWorkers
    origins: Mapping[str, str] | None = field(default=None, compare=False)
    """flag → where the policy sets it; None without a policy"""

    def origins_for(self, checks: Collection[str]) -> list[str]:
        """Return the places in the policy file that set a value which one of these checks examines."""
        flags = {flag for check in checks for flag in _JUDGED_FLAGS.get(check, ())}
        return [origin for flag, origin in (self.origins or {}).items() if flag in flags]


@contextmanager
def choices_from(flags: PlanFlags, files: list[Path] | None, invocation: typer.Context) -> Iterator[Choices]:
    """The choices of the flags and the file. Raises UsageError if they are invalid.

    Errors name flags. If an error in the block names one that the file has set, the file's line is added to it.
    """
    if not files:
        yield Choices(flags.requested(), flags.options(), flags.probe_workers)
        return
    if len(files) > 1:
        raise UsageError("-f was given more than once, but policies are not merged", fix="give only one file")
    from kubectl_upgrade.cli.policy.read import read_policy
    from kubectl_upgrade.cli.policy.warnings import missing_units

    source = read_policy(files[0])
    for warning in missing_units(source):
        notify(f"warning: {warning}")
    with merged_choices(source, flags, _typed(invocation)) as choices:
        yield choices


@contextmanager
def merged_choices(source: PolicySource, flags: PlanFlags, typed: frozenset[str]) -> Iterator[Choices]:
    """Like `choices_from`, for a policy that has been read. `typed`: the parameters on the command line."""
    from kubectl_upgrade.cli.policy.merge import Merge

    merge = Merge(source, flags, typed)
    merged, pools, origins = merge.flags(), merge.pools(), merge.origins()
    try:
        yield Choices(merged.requested(), merged.options(pools), merged.probe_workers, origins)
    except (UsageError, PreflightError) as error:
        named = set(re.findall("--[a-z-]+", f"{error.message} {error.fix}"))
        if merged.to in error.message:
            named.add("--to")
        for flag, origin in origins.items():
            if flag in named:
                error.add_note(origin)
        raise


def _typed(invocation: typer.Context) -> frozenset[str]:
    """The parameters on the command line, even those that have their default value."""
    sources = {name: invocation.get_parameter_source(name) for name in invocation.params}
    return frozenset(name for name, source in sources.items() if source and source.name == "COMMANDLINE")
