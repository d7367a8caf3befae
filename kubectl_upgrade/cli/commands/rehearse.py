"""`rehearse`: run a plan on a simulated cluster, with the engine that `apply` uses."""

import asyncio
import json
import sys
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, nullcontext, redirect_stderr, suppress
from dataclasses import replace
from datetime import timedelta
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.plan_files.plan_file import STDIN, load_plan
from kubectl_upgrade.cli.terminal.output import ProgressFlag, notify, print_error
from kubectl_upgrade.model.errors import PlanError, StepError, UpgradeError, UsageError, WindowClosedError

if TYPE_CHECKING:
    from kubectl_upgrade.checks import CheckResult
    from kubectl_upgrade.engine.run_state.events import Watch
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.simulation.cluster import ModelCluster
    from kubectl_upgrade.simulation.faults import Fault

# opens the progress output of one apply
type Show = Callable[..., AbstractContextManager[Watch]]

# stop rehearsing after so many failed applies
_MAX_FAILURES = 10
# simulated seconds between an error and the next apply; a rebooting node is back by then
_SECONDS_BEFORE_RETRY = 60
_HTML = b"<!doctype html>"


def rehearse(
    file: Annotated[
        Path | None,
        typer.Argument(
            metavar="PLAN", help="Plan to rehearse, or - for stdin. If omitted, a sample cluster is upgraded."
        ),
    ] = None,
    *,
    seed: Annotated[int, typer.Option("--seed", metavar="N", help="The same seed gives the same rehearsal.")] = 0,
    pace: Annotated[
        float,
        typer.Option(
            "--pace", metavar="N", min=0, help="Simulated seconds per real second; 0 for as fast as possible."
        ),
    ] = 60,
    faults: Annotated[
        list[str] | None,
        typer.Option(
            "--fault",
            metavar="KIND[,key=value...]",
            help="Inject a fault: client-kill, ssh-cut, node-reboot, node-stays-away, kubeadm-killed, action-fails, "
            "hook-fails, api-unreachable, drain-blocked or workload-crashes. Refine it with node=, action=, phase=, "
            "call=, nth=, times= or seconds=. Without call=, the fault fires once the first step has started. "
            "node-stays-away needs a plan that reboots nodes, and the last two need one that drains workers. "
            "Can be repeated.",
        ),
    ] = None,
    progress: ProgressFlag = "auto",
    report: Annotated[
        Path | None, typer.Option("--report", metavar="FILE", help="Write the rehearsal's report to FILE, as HTML.")
    ] = None,
    verbose: Annotated[
        bool, typer.Option("--verbose", help="Show every step, the output of its script, and the times of each node.")
    ] = False,
    v: Annotated[bool, typer.Option("-v", hidden=True)] = False,  # in other commands -v is kubectl's -v LEVEL
) -> None:
    """Run a plan on a simulated copy of its cluster, with realistic durations. Contacts no real cluster.

    The workloads are invented, and the timestamps are simulated. If a fault makes an apply fail, the rehearsal
    continues with the next apply. With a PLAN, the output goes to stdout if that is a file or a pipe.

    Without a PLAN, this is a demo: a check finds a blocker, and `apply` is killed and continued. --fault replaces that
    interruption.
    """
    from kubectl_upgrade.cli.rehearsal.demo import FROM
    from kubectl_upgrade.cli.rehearsal.faults import advice_for_missed, check_faults, parse_faults, print_faults
    from kubectl_upgrade.cli.terminal.progress import show_progress
    from kubectl_upgrade.cli.terminal.summary import print_facts, print_result
    from kubectl_upgrade.report.run_summary import REHEARSAL
    from kubectl_upgrade.simulation import loop
    from kubectl_upgrade.simulation.sample import from_plan, sample, without_unmatchable_hashes

    planned = parse_faults(faults or [])
    show = partial(show_progress, form=progress, verbose=verbose or v, ticks=False)
    if report is not None:
        _require_report_file(report)
    if file is None and progress == "json":
        raise UsageError(
            "--progress json needs a PLAN: without one, the sample's plan goes to stdout", fix="add a PLAN"
        )
    plan = _applicable_plan(file) if file is not None else None
    model = from_plan(plan, seed=seed) if plan is not None else sample(version=FROM, seed=seed)
    model.folder.is_discarded = True
    check_faults(model, planned, hooks=plan is not None and bool(plan.hooks))
    # stdout has other data: the sample's plan, or JSON events
    in_use = plan is None or progress == "json" or sys.stdout.isatty()
    with nullcontext() if in_use else redirect_stderr(sys.stdout):
        if plan is None:
            notify("REHEARSAL on a simulated sample cluster of 6 nodes: no real cluster is changed")
            notify("The checks and the engine are the real ones. Their output is shortened.")
            work = _sample(model, planned, show, paced=pace > 0, verbose=verbose or v)
        else:
            notify(
                "REHEARSAL on a simulated copy of the plan's cluster, with invented workloads; "
                "`prepare` forecasts the effect on your real ones"
            )
            notify("Only the nodes and versions come from the plan. No real cluster is changed.")
            work = _apply(model, without_unmatchable_hashes(plan, model), planned, show)
        try:
            applied, history = loop.run(work, seed=seed, pace=pace)
        except UpgradeError as error:
            error.message = f"{REHEARSAL}. It failed: {error.message}"
            raise
        except KeyboardInterrupt:
            notify(f"interrupted. {REHEARSAL}")
            raise
        print_facts(
            applied, history, "RUN", f"the simulated cluster ended at {applied.cluster.to}", verbose=verbose or v
        )
        missed = print_faults(model, faults or [])
        if report is not None:
            _write_report(model, report)
        if not missed:
            notify(f"\n{REHEARSAL}. Next:")
            for words in _next_commands(file, plan):
                notify(f"  kubectl upgrade-cp {words}")
        print_result(applied, history, rehearsal=True)
    if missed:
        raise UsageError(
            f"{REHEARSAL}. The run succeeded, but --fault {' and '.join(missed)} never fired",
            fix=advice_for_missed(model, missed[0]),
        )


def _applicable_plan(file: Path) -> Plan:
    """Load the plan, and refuse retired steps as `apply` would. The engine only gets an adapted copy of it."""
    from kubectl_upgrade.planfile.retired import require_no_retired_steps

    plan = load_plan(file)
    require_no_retired_steps(plan)
    return plan


def _next_commands(file: Path | None, plan: Plan | None) -> tuple[str, ...]:
    from kubectl_upgrade.planfile.plan import digest

    if plan is None:
        return "host-keys        # for your own cluster", "plan -o p.yaml"
    name = "PLAN" if file == STDIN else quote(str(file))
    return f"prepare {name}", f"apply {name} --digest {digest(plan)}"


def _require_report_file(file: Path) -> None:
    """`rehearse --report p.yaml` is an easy mistake, and must not replace the plan with a report."""
    if not file.parent.is_dir():
        raise UsageError(f"--report: there is no directory {file.parent}", fix="create it, or choose another file")
    start = b""
    with suppress(OSError):  # writing the file reports the error
        if file.is_file():
            with file.open("rb") as existing:
                start = existing.read(len(_HTML))
    if start not in {b"", _HTML}:
        raise UsageError(
            f"--report {file}: this file is not an HTML report, and the report would overwrite it",
            fix="name another file, as in: kubectl upgrade-cp rehearse PLAN --report report.html",
        )


def _write_report(model: ModelCluster, file: Path) -> None:
    from kubectl_upgrade.cli.views.run_report import format_report

    (runs,) = model.folder.runs.values()
    text = format_report(runs[-1].run, [json.loads(entry) for entry in runs[-1].entries], "html", rehearsal=True)
    try:
        file.write_text(text, encoding="utf-8")
    except OSError as error:
        raise UsageError(f"--report: cannot write {file}: {error.strerror}") from error


async def _sample(
    model: ModelCluster, planned: list[Fault], show: Show, *, paced: bool, verbose: bool
) -> tuple[Plan, History]:
    """Rehearse `plan`, `show`, `prepare` and `apply` on a sample cluster. Faults happen during `apply` only."""
    from kubectl_upgrade.cli.rehearsal.demo import INTERRUPTION, Demo, shortened_progress
    from kubectl_upgrade.cli.rehearsal.faults import parse_faults

    demo = Demo(model, paced)
    plan = await demo.plan_and_review()
    if not verbose:
        show = partial(shortened_progress, model, show)
    await demo.prepare(plan, show)
    if planned:
        return await _apply(model, plan, planned, show, shown=demo.shown)
    return await _apply(model, plan, parse_faults([INTERRUPTION]), show, shown=demo.shown, after_kill=demo.after_kill)


async def _announce_next_apply() -> None:
    notify("the client was killed; rehearsing the next apply")


async def _apply(
    model: ModelCluster,
    plan: Plan,
    planned: list[Fault],
    show: Show,
    *,
    shown: Sequence[CheckResult] = (),
    after_kill: Callable[[], Awaitable[None]] = _announce_next_apply,
) -> tuple[Plan, History]:
    """Apply the plan, and apply it again after each pause or fault, as a user would."""
    from kubectl_upgrade.cli.applying.perform import perform
    from kubectl_upgrade.cli.rehearsal.faults import Faults
    from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
    from kubectl_upgrade.simulation.client.downloads import SimulatedDownloads
    from kubectl_upgrade.simulation.controllers.workload_faults import repair_workload
    from kubectl_upgrade.simulation.faults import ClientKilled
    from kubectl_upgrade.simulation.world import simulated_world

    faults = Faults(model, planned)
    _print_windows(model, plan)
    last: UpgradeError | None = None
    for _ in range(_pauses(plan) + _MAX_FAILURES):
        world = replace(simulated_world(model), downloads=SimulatedDownloads() if plan.downloads else None)
        try:
            with show(world.clock, plan) as watch:
                apply_options = ApplyOptions(who="rehearsal", watch=faults.watching(watch), stop=Stop())
                history = await perform(world, plan, apply_options, confirm=False, shown=shown)
        except ClientKilled:
            await after_kill()
        except UpgradeError as error:
            # a rehearsal is not recorded, so there is no output to print later
            error.fix = error.fix.partition(" (full output: ")[0]
            repeated = last is not None and str(error) == str(last)
            if isinstance(error, PlanError) or (repeated and not planned):
                raise  # another apply would end in the same way
            if repeated:
                notify("error: same as in the previous apply")
            else:
                print_error(error)
            for repair in repair_workload(model):
                notify(f"the simulated operator has {repair}")
            notify("rehearsing the next apply")
            last = error
            if isinstance(error, WindowClosedError):
                # continue when the window opens
                model.epoch += max(error.opens - world.clock.now(), timedelta())
            await asyncio.sleep(_SECONDS_BEFORE_RETRY)
        else:
            return plan, history
    raise last or StepError("the client was killed in every apply", fix="rehearse with fewer `times=`")


def _print_windows(model: ModelCluster, plan: Plan) -> None:
    """Name each maintenance window, because a rehearsal that fits into it would not show it otherwise."""
    windows = dict.fromkeys(str(stage.window) for hop in plan.hops for stage in hop.stages if stage.window)
    for window in windows:
        notify(
            f"maintenance window {window}: the simulated clock starts on {model.epoch:%a %Y-%m-%d %H:%M} UTC, and "
            "skips ahead if a node has to wait for the window"
        )


def _pauses(plan: Plan) -> int:
    """How many more applies a plan may need: one for each pause and each maintenance window."""
    stages = [stage for hop in plan.hops for stage in hop.stages]
    paused = sum(stage.after is not None and stage.after.pause for stage in stages)
    return paused + sum(stage.window is not None for stage in stages)
