"""Finds the plan that `status` and `abort` are about. This imports the repair's code only if there is a repair."""

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.plan_files.plan_file import load_any_plan
from kubectl_upgrade.cli.terminal.ended_runs import notify_closed
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan


def upgrade_or_repair(file: Path | None, connection: Connection) -> tuple[Plan | None, RepairPlan | None]:
    """Return the plan in the file as `(upgrade, None)` or `(None, repair)`.

    Without a file, return this machine's unfinished repair, which has suspended any other run, or else `(None, None)`.
    """
    from kubectl_upgrade.world.state.directory import DirectoryState, default_root

    if file is not None:
        from kubectl_upgrade.repair.plans.plan import RepairPlan

        plan = load_any_plan(file)
        return (None, plan) if isinstance(plan, RepairPlan) else (plan, None)
    if not any(
        known.run.endswith(REPAIR_RUN_SUFFIX) for known in asyncio.run(DirectoryState(default_root()).unfinished())
    ):
        return None, None
    from kubectl_upgrade.repair.local_clues import unfinished_plan

    return None, unfinished_plan(connection.options(0))


def close_if_ended(repair: RepairPlan, connection: Connection) -> bool:
    """Close this machine's record of the repair if another client has ended it, and return whether it did."""
    from kubectl_upgrade.engine.remote.ended_elsewhere import close_ended_repair

    world, machines = connection.world(), [node.machine for node in repair.nodes.values()]
    closed = wait_for(world, close_ended_repair(world, repair.cluster.uid, machines))
    notify_closed(closed)
    return bool(closed)
