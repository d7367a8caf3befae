"""Flags that are only for a directory of plans, and flags that cannot be used with one."""

from collections.abc import Iterable
from typing import Annotated

import typer

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.model.errors import UsageError

Parallel = Annotated[
    int | None,
    typer.Option("--parallel", min=1, metavar="N", help="For a directory: run N clusters at a time.  [default: 1]"),
]
MaxFailures = Annotated[
    int | None,
    typer.Option(
        "--max-failures",
        min=0,
        metavar="N",
        help="For a directory: start no more clusters when more than N have failed.  [default: 0]",
    ),
]
# these flags choose one cluster, or send one cluster's secret to all of them
_FOR_ONE_CLUSTER = ("context", "cluster", "server", "token")


def require_no_single_cluster(connection: Connection, many: str = "", **flags: object) -> None:
    """Raise UsageError for flags that make sense for one cluster only.

    `many`: what selects the clusters, unless it is a directory. `flags`: those of the command itself.
    """
    given = {name: getattr(connection, name) for name in _FOR_ONE_CLUSTER} | flags
    wrong = [name for name, value in given.items() if value]
    if wrong and many:
        raise UsageError(f"{many} cannot be combined with {_typed(wrong)}", fix="leave that out")
    if wrong:
        raise UsageError(
            f"a directory cannot be combined with {_typed(wrong)}: each file name selects its own context",
            fix="leave that out, or name one plan file instead of the directory",
        )


def require_no_wave(**flags: int | None) -> None:
    """Raise UsageError if any of these flags is given for a single plan."""
    if wrong := [name for name, value in flags.items() if value is not None]:
        raise UsageError(
            f"{_typed(wrong)} can only be used with a directory of plans",
            fix="for the workers of one cluster, give --max-unavailable or --max-failures to `plan`",
        )


def _typed(names: Iterable[str]) -> str:
    return ", ".join(f"--{name.replace('_', '-')}" for name in names)
