"""`prepare`: download packages and images and test the new version, days before the upgrade."""

from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.applying.new_plan_advice import advising_on_new_plan
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.plan_files.plan_file import PlanOrDirectory, is_wave, load_plan
from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.cli.terminal.output import (
    Output,
    OutputFlag,
    ProgressFlag,
    ProgressForm,
    notify,
    notify_verbatim,
    write_data,
)
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.cli.waves.flags import Parallel, require_no_single_cluster, require_no_wave
from kubectl_upgrade.model.errors import StepError, StoppedError, UsageError
from kubectl_upgrade.text.formatting import some_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kubectl_upgrade.operations.prepare import Preparation
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world import World


@with_connection_flags
def prepare(
    file: PlanOrDirectory,
    *,
    connection: Connection,
    parallel: Parallel = None,
    output: OutputFlag = "text",
    progress: ProgressFlag = "auto",
    verbose: Annotated[bool, typer.Option("--verbose", help="Show every step, and the output of its script.")] = False,
) -> None:
    """Download packages and images to the nodes and test the new version there, days before the upgrade.

    Changes nothing else, takes no lock, and reports for each node whether it is ready. `apply` then skips the
    downloads, and also the test if it is at most seven days old and the settings are still the same. In a plan
    across several minor versions, only the first one is prepared.

    It prints what the upgrade will change in static pod manifests, kubelet configurations and kubeadm's ConfigMaps,
    with secrets redacted.

    It also evaluates the plan's drains on a copy of the cluster, with the new kube-scheduler, and reports what they
    will do to each workload. It exits with code 4 if a drain would deadlock, or cause a permanent outage.
    """
    if output != "text" and progress == "json":
        raise UsageError("--output and --progress json would both write to stdout", fix="leave one of them out")
    prepare_one = partial(_prepare_plan, output=output, progress=progress, verbose=verbose)
    if is_wave(file):
        from kubectl_upgrade.cli.waves.run import WaveOptions, prepare_wave

        require_no_single_cluster(connection, output=output != "text")
        prepare_wave(file, connection, WaveOptions(parallel=parallel or 1, progress=progress), prepare_one)
    else:
        require_no_wave(parallel=parallel)
        plan = load_plan(file)
        prepare_one(connection.world(), plan)


def _prepare_plan(world: World, plan: Plan, *, output: Output, progress: ProgressForm, verbose: bool) -> None:
    """Prepare one cluster, and print the differences, the result for each node, and the forecast."""
    from kubectl_upgrade.cli.terminal.progress import show_progress
    from kubectl_upgrade.cli.views.prepared_nodes import node_result, readiness, with_prepared_stages
    from kubectl_upgrade.differences.summary import differences_of
    from kubectl_upgrade.engine.handlers.forecast import require_safe_drains
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.operations.prepare import Preparation
    from kubectl_upgrade.report.differences import diff_lines, notes

    stop = Stop(command="prepare")
    # JSON has the digest of the whole plan
    shown = plan if progress == "json" else with_prepared_stages(plan)
    with show_progress(world.clock, shown, progress, verbose=verbose, brief=True, context=world.context) as watch:
        preparation = Preparation(world=world, plan=plan, watch=watch, stop=stop)
        with advising_on_new_plan(plan):
            wait_for(world, _perform(preparation), stop)
    nodes = preparation.found
    differences = differences_of(plan, preparation.comparisons, before_run=True)
    for line in diff_lines(differences):
        notify_verbatim(line)
    for line in notes(differences):
        notify(line)
    for name, node in nodes.items():
        notify(node_result(plan, name, node))
    for line in _forecast_lines(preparation):
        notify(line)
    if incidents := preparation.guard.incidents:
        notify("\n  ".join(["warning: the live API was slow or unavailable while prepare was running:", *incidents]))
    if output != "text":
        write_data({**_as_json(preparation), "differences": asdict(differences)}, output)
    if stop.reason:
        raise StoppedError(
            f"{stop.reason}; files that were downloaded stay on the nodes", fix="run prepare again to continue"
        )
    failed = [name for name, node in nodes.items() if node.error is not None]
    if failed:
        raise StepError(
            f"{len(failed)} of {len(nodes)} nodes are not ready for the upgrade (above); nothing was changed",
            fix="fix the errors above, then run prepare again",
        )
    for forecast in preparation.forecasts:
        with advising_on_new_plan(plan):
            require_safe_drains(plan, forecast, "prepare")
    notify(readiness(preparation))
    _warn_of_broken_network(preparation)


def _warn_of_broken_network(preparation: Preparation) -> None:
    if preparation.disconnected:
        notify(
            f"warning: repair the pod network on {some_of(preparation.disconnected)} first (see above); "
            "apply does not start if evicted pods would have no network"
        )


async def _perform(preparation: Preparation) -> None:
    """Refuse a plan that no longer matches the cluster, as `apply` does; then prepare the nodes."""
    from kubectl_upgrade.engine.preflight.examine import examine
    from kubectl_upgrade.planfile.retired import require_no_retired_steps

    require_no_retired_steps(preparation.plan)
    examined = await examine(preparation.world, preparation.plan)
    print_check_results(examined.check_results)
    for note in examined.notes:
        if note.startswith("warning: "):
            notify(note)
    await preparation.prepare()


def _forecast_lines(preparation: Preparation) -> Iterator[str]:
    from kubectl_upgrade.steps.forecast import ForecastDrains
    from kubectl_upgrade.workloads.health import DEPLOYMENT

    plan = preparation.plan
    for forecast in preparation.forecasts:
        yield forecast.summary()
        yield from forecast.lines()
        if not plan.surge and any(workload.kind == DEPLOYMENT for workload in forecast.having("restart")):
            yield "`plan --surge` starts the replacement of a Deployment's only pod before the old one stops"
    if not preparation.forecasts and any(hop.steps_of(ForecastDrains) for hop in plan.hops):
        yield "no drain forecast: prepare did not reach that step; `apply` runs it before the first drain"


def _as_json(preparation: Preparation) -> dict[str, object]:
    nodes = [
        {
            "name": name,
            "ready": node.error is None,
            "tried": node.tried,
            "error": node.error.message if node.error else "",
        }
        for name, node in preparation.found.items()
    ]
    forecast = preparation.forecasts[0].as_json() if preparation.forecasts else None
    return {"nodes": nodes, "forecast": forecast, "apiIncidents": preparation.guard.incidents}
