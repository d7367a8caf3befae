"""`runs`: list, show or delete this machine's records of runs, or print a run's plan or a failed step's output."""

import sys
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.cli.completion import kept_runs
from kubectl_upgrade.cli.terminal.output import Output, OutputFlag, notify, write_data
from kubectl_upgrade.cli.terminal.tables import write_table
from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.world.state.stored_runs import StoredRun

_DAYS = 90


Action = Literal["list", "show", "plan", "output", "prune"]


def runs(
    action: Annotated[
        Action,
        typer.Argument(
            metavar="ACTION", help="List all runs, show one, print its plan or a failed step's output, or prune."
        ),
    ] = "list",
    wanted: Annotated[
        str,
        typer.Argument(
            metavar="RUN",
            autocompletion=kept_runs,
            help="For show, plan and output: the run's id, or its first characters. Default: the newest.",
        ),
    ] = "",
    *,
    output: OutputFlag = "text",
    older: Annotated[
        int,
        typer.Option("--older-than", min=0, metavar="DAYS", help="For prune: delete runs that ended before this time."),
    ] = _DAYS,
    keep: Annotated[
        int,
        typer.Option("--keep", min=0, metavar="N", help="For prune: always keep the N newest runs of each cluster."),
    ] = 1,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="For prune: delete the runs instead of only listing them.")
    ] = False,
) -> None:
    """List, show or prune the records of runs on this machine. Does not contact the cluster.

    `runs plan` prints the plan that a run was started with, which `apply` needs to continue it.

    `runs output` prints the whole output of the step that failed last.

    A run that can still be continued is never deleted.
    """
    from kubectl_upgrade.world.state.directory import default_root
    from kubectl_upgrade.world.state.stored_runs import chosen_run, stored_runs

    all_runs = stored_runs(default_root())
    if action == "show":
        _show(chosen_run(all_runs, wanted), output)
    elif action == "plan":
        _print_plan(chosen_run(all_runs, wanted), output)
    elif action == "output":
        _print_output(chosen_run(all_runs, wanted), output)
    elif action == "prune":
        _prune(_prunable(all_runs, (datetime.now(UTC) - timedelta(days=older)).isoformat(), keep), yes=yes)
    elif output != "text":
        names = ("run", "lastAt", "cluster", "to", "state")
        write_data([dict(zip(names, (run.run, run.last, *_row(run)[2:]), strict=True)) for run in all_runs], output)
    elif all_runs:
        write_table([("RUN", "LAST AT", "CLUSTER", "TO", "STATE"), *map(_row, all_runs)])
    else:
        notify(f"there are no runs in {default_root()}; other users and machines have their own directories")


def _show(run: StoredRun, output: Output) -> None:
    """Print the run's directory, the output of failed steps that is kept there, and its report."""
    from kubectl_upgrade.cli.views.run_report import format_report

    if output != "text":
        typer.echo(format_report(run.run, run.entries, output), nl=False)
        return
    typer.echo("\n".join([str(run.folder), *(f"  {path.name}" for path in run.kept), ""]))
    typer.echo(format_report(run.run, run.entries, "markdown"), nl=False)


def _print_plan(run: StoredRun, form: Output) -> None:
    """Print the plan that the run started with. A file or a pipe gets exactly the recorded text."""
    from kubectl_upgrade.text.formatting import escape_for_terminal

    if form == "json":
        raise UsageError("`runs plan` prints the plan as it was recorded, in YAML", fix="remove -o json")
    if not run.plan_text:
        raise UsageError(
            f"the journal of run {run.run[:8]} has no plan: it was lost, or the run was interrupted before it began",
            fix="use the original plan file; if that is lost too, "
            "see `kubectl upgrade-cp explain guides/troubleshooting/take-over-a-run`",
        )
    notify(f"the plan of run {run.run[:8]} ({run.state}) for {run.cluster}, digest {run.plan}")
    if sys.stdout.isatty():
        typer.echo(escape_for_terminal(run.plan_text), nl=False)
    else:
        typer.echo(run.plan_text.encode(), nl=False)


def _print_output(run: StoredRun, form: Output) -> None:
    """Print the output of the failed steps. Only that goes to stdout, so that it can be searched or saved."""
    from kubectl_upgrade.report.failed_steps import failed_steps, last_error
    from kubectl_upgrade.text.formatting import escape_for_terminal

    steps = failed_steps(run)
    if form != "text":
        write_data(
            [{"step": step.step, "at": step.at, "error": step.error, "output": step.output} for step in steps], form
        )
        return
    if not steps:
        stop = last_error(run)
        notify(f"no step of run {run.run[:8]} has failed" + (f"; its last apply ended with:\n{stop}" if stop else ""))
    for step in steps:
        notify(f"{step.step} failed at {step.at[:19].replace('T', ' ')} UTC, in run {run.run[:8]}")
        if step.output is None:
            notify(f"{step.error}\n{step.why_no_output}")
        else:
            typer.echo(escape_for_terminal(step.output) or "(no output)")


def _prune(old: list[StoredRun], *, yes: bool) -> None:
    from kubectl_upgrade.world.state.stored_runs import remove

    for run in old:
        if yes:
            remove(run)
        typer.echo(f"{'deleted' if yes else 'would delete'} {'  '.join(_row(run))}")
    if not old:
        notify("no finished run is that old")
    elif not yes:
        notify("add --yes to delete them")


def _prunable(all_runs: list[StoredRun], before: str, keep: int) -> list[StoredRun]:
    """Finished runs that are older than `before` and not among the `keep` newest of their cluster."""
    seen: dict[str, int] = {}
    old = []
    for run in all_runs:
        seen[run.cluster_uid] = seen.get(run.cluster_uid, 0) + 1
        if not run.resumable and seen[run.cluster_uid] > keep and run.last < before:
            old.append(run)
    return old


def _row(run: StoredRun) -> tuple[str, ...]:
    return run.run[:8], run.last[:16].replace("T", " "), run.cluster, run.to, run.state
