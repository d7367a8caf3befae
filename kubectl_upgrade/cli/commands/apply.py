"""The command `apply`, which runs a reviewed plan or continues it after a stop.

Its argument is an upgrade plan, a repair plan, or a *wave*: a directory with one plan for each cluster. Every upgrade
ends up in `cli/applying/perform.py`. Most imports are inside functions, so that `--help` answers at once.
"""

import sys
from collections.abc import Callable
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade import full_version
from kubectl_upgrade.advice.apply_command import SOME_PLAN, ApplyCommand
from kubectl_upgrade.cli.applying.after_apply import Outcome, run_hook_on_exit
from kubectl_upgrade.cli.applying.new_plan_advice import advising_on_new_plan
from kubectl_upgrade.cli.applying.perform import perform
from kubectl_upgrade.cli.completion import runs, stages, workers
from kubectl_upgrade.cli.connecting.connection import Connection, who, with_connection_flags
from kubectl_upgrade.cli.flags.apply import ApplyFlags, ignored_workloads
from kubectl_upgrade.cli.flags.digest import pinned_digest, require_digest
from kubectl_upgrade.cli.plan_files.plan_file import STDIN, PlanOrDirectory, is_wave, load_any_plan, name_of
from kubectl_upgrade.cli.terminal.output import ProgressFlag, notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.cli.terminal.summary import print_summary
from kubectl_upgrade.cli.waves.flags import MaxFailures, Parallel, require_no_single_cluster, require_no_wave
from kubectl_upgrade.model.errors import UpgradeError, UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.engine.run_state.run import ApplyOptions
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world import World
    from kubectl_upgrade.world.state.backup_directory import BackupDirectory


@with_connection_flags
def apply(
    file: PlanOrDirectory,
    *,
    connection: Connection,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Do not ask for confirmation; required without a terminal.")
    ] = False,
    pinned: Annotated[
        str | None,
        typer.Option("--digest", metavar="sha256:...", help="Refuse the plan or directory unless it has this digest."),
    ] = None,
    take_over: Annotated[
        str,
        typer.Option(
            "--take-over",
            metavar="RUN",
            autocompletion=runs,
            help="Continue this run, which was started on another machine or whose state directory is lost.",
        ),
    ] = "",
    campaign_name: Annotated[
        str | None,
        typer.Option(
            "--campaign",
            metavar="NAME",
            help="Make this command safe for a scheduler to repeat: resume from any machine, skip a finished plan, and "
            "stay at a pause or a failure until it is approved.",
        ),
    ] = None,
    approve: Annotated[
        list[str] | None,
        typer.Option(
            "--approve",
            metavar="STAGE@ID",
            help="With --campaign: continue after this pause or failure. `status` prints the value; "
            "repeatable, or separated by commas.",
        ),
    ] = None,
    pause_after: Annotated[
        str,
        typer.Option(
            "--pause-after", metavar="STAGE", autocompletion=stages, help="Stop after this stage: STAGE or HOP/STAGE."
        ),
    ] = "",
    only: Annotated[
        list[str] | None,
        typer.Option(
            "--only",
            metavar="NODE",
            autocompletion=workers,
            help="Upgrade only this worker or MachineDeployment for now; repeatable. "
            "A MachineDeployment is called namespace:name.",
        ),
    ] = None,
    ignore_workload: Annotated[
        list[str] | None,
        typer.Option(
            "--ignore-workload",
            metavar="NAME",
            help="For the rest of the run, continue although this workload is less healthy than before; "
            "repeatable. NAME is as in the error message, such as shop/web, or a namespace.",
        ),
    ] = None,
    backup_to: Annotated[
        Path | None,
        typer.Option(
            "--backup-to",
            metavar="DIR",
            help="Also copy the backups from the control planes to DIR. They contain every Secret.",
        ),
    ] = None,
    parallel: Parallel = None,
    max_failures: MaxFailures = None,
    progress: ProgressFlag = "auto",
    verbose: Annotated[
        bool, typer.Option("--verbose", help="Show every step, the output of its script, and the times of each node.")
    ] = False,
) -> None:
    """Check the cluster again, then run exactly the steps of the plan. After a stop, run it again to continue.

    Ctrl-C stops after the running step, or after the uncordon of a node whose restart has begun. It interrupts only a
    trial or forecast. Use --take-over to continue a run that was started on another machine, or whose state directory
    is lost. The previous client can then no longer change anything.

    For a directory, each plan runs on the context that its file is named after.
    """
    from kubectl_upgrade.engine.run_state.campaign_state import Campaign

    with run_hook_on_exit(file, connection) as outcome:
        flags = ApplyFlags(
            confirm=not yes,
            pinned=pinned_digest(pinned),
            take_over=take_over,
            campaign=Campaign.of(campaign_name, approve or ()),
            pause_after=pause_after,
            only=frozenset(only or ()),
            ignored=ignored_workloads(ignore_workload or ()),
            backup_to=backup_to,
            progress=progress,
            verbose=verbose,
        )
        if is_wave(file):
            require_no_single_cluster(connection, take_over=take_over, only=only)
            _apply_directory(file, connection, flags, parallel or 1, max_failures or 0, outcome)
        else:
            require_no_wave(parallel=parallel, max_failures=max_failures)
            _apply_file(file, connection, flags, outcome)


def _apply_file(file: Path, connection: Connection, flags: ApplyFlags, outcome: Outcome) -> None:
    from kubectl_upgrade.cli.repair.apply import check_flags, run_repair
    from kubectl_upgrade.cli.terminal.progress import JsonProgress
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.world import RealClock

    command = flags.command(SOME_PLAN if file == STDIN else str(file))
    plan = load_any_plan(file, command)
    outcome.digest = digest(plan)
    if isinstance(plan, RepairPlan):
        check_flags(plan, flags)
    else:
        flags.check(plan)
    if flags.pinned and flags.pinned != digest(plan):
        # `require_digest` raises the error. A reader of JSON progress expects its first and last event even then.
        with JsonProgress(RealClock()).begin_and_end(plan) if flags.progress == "json" else nullcontext():
            fix = "apply the file that was reviewed; its digest is the one that `show` prints, not the file's checksum"
            require_digest(flags.pinned, digest(plan), name_of(file), fix)
    if flags.confirm and not sys.stdin.isatty():
        raise UsageError("there is no terminal to ask for confirmation", fix="add --yes")
    backups = flags.backup_directory()
    world = connection.world()
    outcome.context = world.context
    if world.context:
        notify(f"using context {world.context}")
    try:
        if isinstance(plan, RepairPlan):
            outcome.summary += run_repair(world, plan, connection, flags, command)
            return
        _run(world, plan, flags, backups, command, outcome.add_run)
    except UpgradeError as error:
        if file != STDIN and error.resumable:
            error.apply_again = str(command.after(error))
        raise


def _apply_directory(  # noqa: PLR0917 - the command's arguments
    directory: Path, connection: Connection, flags: ApplyFlags, parallel: int, max_failures: int, outcome: Outcome
) -> None:
    from kubectl_upgrade.cli.waves.run import WaveOptions, apply_wave
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.report.workloads import health_verdict

    def apply_one(world: World, plan: Plan) -> str:
        cluster_flags = replace(
            flags,
            confirm=False,
            pinned=flags.pinned and digest(plan),
            backup_to=flags.backup_to / world.context if flags.backup_to else None,
        )
        history = _run(world, plan, cluster_flags, cluster_flags.backup_directory(), cluster_flags.command(SOME_PLAN))
        return history.with_downtime(health_verdict(history.health))

    options = WaveOptions(
        parallel=parallel,
        max_failures=max_failures,
        progress=flags.progress,
        pinned=flags.pinned,
        confirm=flags.confirm,
        campaign=flags.campaign,
        command=flags.command(str(directory)),
        ended=outcome.add_wave,
    )
    flags.backup_directory()  # fail before the first cluster starts if --backup-to is unusable
    apply_wave(directory, connection, options, apply_one, flags.check)


def _run(  # noqa: PLR0917 - the command's arguments
    world: World,
    plan: Plan,
    flags: ApplyFlags,
    backups: BackupDirectory | None,
    command: ApplyCommand,
    finished: Callable[[Plan, History], None] = lambda *_: None,
) -> History:
    """Run one plan, with progress output and signal handling. A run that reaches its end prints its summary and calls
    `finished`, also if it then raises OutageError.
    """
    from kubectl_upgrade.cli.terminal.progress import show_progress
    from kubectl_upgrade.engine.campaigns.outage import require_no_outage
    from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop

    async def work(apply_options: ApplyOptions, after_progress: ExitStack) -> History:
        history = await perform(world, plan, apply_options, confirm=flags.confirm, take_over=flags.take_over)
        after_progress.callback(finished, plan, history)
        after_progress.callback(print_summary, plan, history, verbose=flags.verbose)
        await require_no_outage(world, history, flags.campaign)
        return history

    progress = show_progress(world.clock, plan, flags.progress, verbose=flags.verbose, context=world.context)
    with ExitStack() as after_progress, progress as watch:
        apply_options = ApplyOptions(
            who=who(),
            tool=full_version(),
            watch=watch,
            stop=Stop(sigterm_exits_143=flags.campaign is not None),
            limits=flags.limits(plan),
            backup_to=backups,
            ignored_workloads=flags.ignored,
            campaign=flags.campaign,
            command=command,
        )
        with advising_on_new_plan(plan):
            return wait_for(world, work(apply_options, after_progress), apply_options.stop)
