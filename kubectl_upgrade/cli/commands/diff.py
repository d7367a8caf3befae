"""`diff`: compare two plans, or a plan with its cluster."""

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.plan_files.plan_file import PlanFile, load_plan
from kubectl_upgrade.cli.terminal.output import OutputFlag, notify, write_data, write_text
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.engine.run_state.api_reachable import require_api_soon
from kubectl_upgrade.model.errors import AccessError, UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.drift.detect import Drifts
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world import World

# exit code of `kubectl diff`, too, when something differs; errors have higher codes
DIFFERENT = 1


@with_connection_flags
def diff(
    file: PlanFile,
    other: Annotated[
        Path | None,
        typer.Argument(metavar="NEWER", help="A newer plan. Without it, PLAN is compared with the cluster."),
    ] = None,
    *,
    connection: Connection,
    output: OutputFlag = "text",
) -> None:
    """Print the differences between two plans, or the changes in the cluster since a plan was created.

    Like `kubectl diff`, exits 0 if there are no differences, 1 if there are, and with a higher code on errors.
    """
    plan = load_plan(file)
    if other is None:
        world = connection.world()
        lines = wait_for(world, find_drift(world, plan))
        same = "the cluster has not changed since the plan was created"
    else:
        from kubectl_upgrade.review.plan_diff import changes

        newer = load_plan(other)
        if newer.cluster.uid != plan.cluster.uid:
            raise UsageError(f"{file} and {other} are for different clusters", fix="compare plans of one cluster")
        lines, same = list(changes(plan, newer)), "the plans have no differences"
    if output != "text":
        write_data(lines, output)
        raise typer.Exit(DIFFERENT if lines else 0)
    if not lines:
        notify(same)
        return
    write_text("\n".join(lines))
    raise typer.Exit(DIFFERENT)


async def find_drift(world: World, plan: Plan) -> list[str]:
    """Changes in the cluster since the plan was created, except those made by a run that is in progress."""
    from kubectl_upgrade.engine.preflight.examine import compare
    from kubectl_upgrade.engine.run_state import lock
    from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api

    await require_api_soon(world)
    held = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    if held is not None:
        notify(f"run {held.run[:8]} is upgrading this cluster; its own changes are not listed")
    drifts = (await compare(world, plan, run=held.run if held is not None else "")).drifts
    if drifts.unknown:
        reasons = "\n".join(f"  {line}" for line in drifts.unknown)
        raise AccessError(
            f"cannot compare the cluster with the plan:\n{reasons}", fix="try again when these nodes are reachable"
        )
    return list(_lines(drifts))


def _lines(drifts: Drifts) -> Iterator[str]:
    yield from map(str, drifts.refused)
    yield from (f"{worker.name} {worker.why}" for worker in drifts.skipped)
    yield from (f"{name} has joined the cluster" for name in drifts.new)
