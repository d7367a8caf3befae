"""`rollback`: write a plan that undoes an upgrade."""

import re
from collections.abc import Collection
from datetime import date
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.completion import kept_runs
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.flag_groups import with_flag_group
from kubectl_upgrade.cli.flags.choices import Surge
from kubectl_upgrade.cli.flags.hooks import NoHooks, print_hooks, warn_about_misnamed_hooks
from kubectl_upgrade.cli.flags.planning import Force, Waive, WaiveUntil, may_lose_names, waivers_of, with_drain_waiver
from kubectl_upgrade.cli.flags.workers import RollbackWorkerFlags
from kubectl_upgrade.cli.plan_files.open_runs import check_open_run
from kubectl_upgrade.cli.plan_files.plan_file import load_plan, output_file
from kubectl_upgrade.cli.planning.plan_origin import origin_of
from kubectl_upgrade.cli.planning.write_plan import write_plan
from kubectl_upgrade.cli.terminal.findings import count_blockers, print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import PreflightError, UpgradeError, UsageError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.text.formatting import several

if TYPE_CHECKING:
    from kubectl_upgrade.operations.plan import PlannedRollback
    from kubectl_upgrade.world import World

# a run's id, or the name of its backup directory: `1a2b3c4d-v1.37.3`
_RUN = re.compile(r"[0-9a-f]{8}(-v\S+)?|[0-9a-f]{32}")
# the parameters that the plan's header names, besides those for workers
_CHOICES = ("waive", "waive_until", "force", "no_trial", "may_lose", "surge", "no_hooks")


@with_connection_flags
@with_flag_group("workers", RollbackWorkerFlags)
def rollback(
    which: Annotated[
        str,
        typer.Argument(
            metavar="PLAN|RUN",
            autocompletion=kept_runs,
            help="The upgrade to roll back: its plan file, or the id of its run. Default: the last upgrade.",
            show_default=False,
        ),
    ] = "",
    *,
    invocation: typer.Context,
    connection: Connection,
    workers: RollbackWorkerFlags,
    output: Annotated[
        Path | None, typer.Option("--output", "-o", metavar="FILE", help="Write the plan to FILE, not to stdout.")
    ] = None,
    waive: Waive = None,
    waive_until: WaiveUntil = "",
    force: Force = False,
    no_trial: Annotated[
        bool, typer.Option("--no-trial", help="Do not test the old version on a copy of the current data first.")
    ] = False,
    may_lose: Annotated[
        list[str] | None,
        typer.Option(
            "--may-lose",
            metavar="NAME|KIND",
            help="Accept that this workload (NAMESPACE/NAME) or namespace loses its local data, or that the old "
            "version loses objects of this kind, such as `widgets.example.org`; repeatable.",
        ),
    ] = None,
    surge: Surge = False,
    no_hooks: NoHooks = False,
) -> None:
    """Write a plan that rolls back the last upgrade, using the backups that it left on the control planes.

    The cluster returns to the version in those backups, at most one minor version back. Nothing changes until you
    `apply` that plan. Data that was written to the cluster after the upgrade is kept.
    """
    if workers.select:
        raise UsageError(
            "--select cannot be used for a rollback, because every kubelet must be downgraded before the control "
            "planes",
            fix="remove the flag; to skip a worker that is down, use --exclude NODE",
        )
    kinds, names = _kinds_and_names(may_lose)
    options = Options(
        selection=workers.selection(),
        waivers=waivers_of(with_drain_waiver(waive, no_drain=False), waive_until, force=force),
        max_unavailable=workers.share(),
        drain_seconds=workers.drain_timeout,
        surge=surge,
        pool_options=workers.pool_options(),
        trial=not no_trial,
        may_lose=names,
        may_lose_kinds=kinds,
        hooks={} if no_hooks else None,
    )
    output = output_file(output)
    world = connection.world()
    planned = wait_for(world, _planned(world, options, _run_prefix(which), output))
    from kubectl_upgrade.checks import blockers
    from kubectl_upgrade.planner.unusable_choices import require_usable_choices

    print_check_results(planned.check_results)
    notify(planned.undoes())
    origin = origin_of(invocation, RollbackWorkerFlags, _CHOICES)
    stops = count_blockers(planned.check_results)
    if not stops:
        require_usable_choices(planned.plan)
    write_plan(planned.plan, output, "rollback", origin=origin, blockers=stops)
    print_hooks(planned.plan, {})
    if not no_hooks:
        warn_about_misnamed_hooks(connection.hooks)
    if stops:
        blocked = {result.check for result in blockers(planned.check_results)}
        flags = earlier_waivers(planned.backup.name[:8], blocked, world.clock.now().date())
        raise PreflightError(
            f"the rollback has {several(stops, 'blocker')} (see above); the plan was written for review only",
            fix="fix the problems, or use --waive where the check allows it, then run rollback again"
            + (f"\n      to repeat the waivers of the upgrade, add: {' '.join(flags)}" if flags else ""),
        )


def earlier_waivers(short_run_id: str, checks: Collection[str], today: date) -> list[str]:
    """`--waive` flags for those of the checks that a run has waived. Empty if this machine has no record of the run."""
    from kubectl_upgrade.planfile.read import load_unchecked
    from kubectl_upgrade.world.state.directory import default_root
    from kubectl_upgrade.world.state.stored_runs import chosen_run, stored_runs

    try:
        text = chosen_run(stored_runs(default_root()), short_run_id).plan_text
        waivers = [waiver for waiver in load_unchecked(text.encode(), "plan").waivers if waiver.check in checks]
    except UpgradeError:
        return []
    days = (waiver.until if waiver.until >= today.isoformat() else "YYYY-MM-DD" for waiver in waivers)
    return [
        f"--waive {quote(f'{waiver.check}={waiver.reason}@until={day}')}"
        for waiver, day in zip(waivers, days, strict=True)
    ]


async def _planned(world: World, options: Options, short_run_id: str, output: Path | None) -> PlannedRollback:
    if how_to_continue := await check_open_run(world, output):
        notify(f"{how_to_continue}\nTo roll back instead, end that run with `kubectl upgrade-cp abort` first.")
    from kubectl_upgrade.operations.plan import plan_rollback

    return await plan_rollback(world, options, short_run_id)


def _kinds_and_names(may_lose: list[str] | None) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """A kind has a dot, which no namespace has. Raises UsageError for a value that is neither."""
    if not may_lose:
        return (), ()
    from kubectl_upgrade.steps.software.binaries import KIND

    values = may_lose_names(may_lose)
    kinds = tuple(value for value in values if "." in value and "/" not in value)
    for kind in kinds:
        if re.fullmatch(KIND.regex, kind) is None:
            raise UsageError(f"--may-lose {kind} is not valid", fix=f"pass {KIND.what}, as printed by the trial")
    return kinds, tuple(value for value in values if value not in kinds)


def _run_prefix(which: str) -> str:
    """The first 8 characters of the chosen run's id; empty for the last run."""
    if not which or (_RUN.fullmatch(which) and not Path(which).exists()):
        return which[:8]
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.world.state.directory import default_root
    from kubectl_upgrade.world.state.stored_runs import stored_runs

    plan = load_plan(Path(which))
    begun = [run for run in stored_runs(default_root()) if run.plan == digest(plan)]
    if not begun:
        raise UsageError(
            f"this machine has no record of a run of {which}",
            fix="to roll back the last upgrade, run `kubectl upgrade-cp rollback` without a plan; to roll back this "
            "one, pass the id of its run, which is the first 8 characters of its directory in "
            "/var/backups/upgrade-cp on a control plane",
        )
    return begun[0].run[:8]
