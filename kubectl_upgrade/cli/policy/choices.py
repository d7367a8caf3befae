"""The choices of one call of `plan` or `check`. The modules that read a policy are loaded only if there is one."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from pathlib import Path

    import typer

    from kubectl_upgrade.cli.flags.choices import PlanFlags
    from kubectl_upgrade.cli.flags.planning import ProbeWorkers
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.planner.options import Options


@dataclass(frozen=True, slots=True)
class Choices:
    """What `plan` and `check` need to inspect a cluster."""

    requested: RequestedVersion
    options: Options
    probe_workers: ProbeWorkers


@contextmanager
def choices_from(flags: PlanFlags, files: list[Path] | None, invocation: typer.Context) -> Iterator[Choices]:
    """The choices of the flags and the file. Raises UsageError if they are invalid.

    Errors name flags. If a UsageError in the block names one that the file has set, the file's line is added to it.
    """
    if not files:
        yield Choices(flags.requested(), flags.options(), flags.probe_workers)
        return
    if len(files) > 1:
        raise UsageError("-f was given more than once, but policies are not merged", fix="give only one file")
    from kubectl_upgrade.cli.policy.merge import Merge
    from kubectl_upgrade.cli.policy.read import read_policy

    merge = Merge(read_policy(files[0]), flags, _typed(invocation))
    merged, pools = merge.flags(), merge.pools()
    try:
        yield Choices(merged.requested(), merged.options(pools), merged.probe_workers)
    except UsageError as error:
        for origin in merge.origins(error.message, set(re.findall("--[a-z-]+", f"{error.message} {error.fix}"))):
            error.add_note(origin)
        raise


def _typed(invocation: typer.Context) -> frozenset[str]:
    """The parameters on the command line, even those that have their default value."""
    sources = {name: invocation.get_parameter_source(name) for name in invocation.params}
    return frozenset(name for name, source in sources.items() if source and source.name == "COMMANDLINE")
