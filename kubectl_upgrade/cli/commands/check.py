"""`check`: run the checks of an upgrade without writing a plan."""

from __future__ import annotations

import sys
from enum import Enum
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.connecting.connection import Connection, connected
from kubectl_upgrade.cli.flags.planning import (
    Force,
    ProbeWorkers,
    ProbeWorkersFlag,
    To,
    ToVersion,
    Waive,
    WaiveUntil,
    requested_version,
    waivers_of,
)
from kubectl_upgrade.cli.terminal.findings import print_check_results, result_data
from kubectl_upgrade.cli.terminal.output import as_text, notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.engine.run_state.api_reachable import require_api
from kubectl_upgrade.model.errors import AccessError, PreflightError, UsageError
from kubectl_upgrade.model.text import several, visible
from kubectl_upgrade.planner.options import Options

if TYPE_CHECKING:
    from kubectl_upgrade.gather_and_plan import CheckedUpgrade
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.world import World


class Output(Enum):
    """Output formats of `check`."""

    TABLE = "table"
    JSON = "json"
    YAML = "yaml"


@connected
def check(
    *,
    connection: Connection,
    version: ToVersion = "",
    to: To = "",
    output: Annotated[Output, typer.Option("--output", "-o", help="Output format.")] = Output.TABLE,
    contexts: Annotated[
        list[str] | None,
        typer.Option("--contexts", metavar="NAME,...", help="Check these contexts, and print one row for each."),
    ] = None,
    all_contexts: Annotated[
        bool, typer.Option("--all-contexts", help="Check every context of the kubeconfig, and print one row for each.")
    ] = False,
    waive: Waive = None,
    waive_until: WaiveUntil = "",
    force: Force = False,
    probe_workers: ProbeWorkersFlag = ProbeWorkers.AUTO,
) -> None:
    """Run the checks of an upgrade and print their results. Writes no plan and changes nothing.

    Exits 4 if a check finds a blocker, and 6 if there is no blocker but some checks could not be completed. Run
    `kubectl upgrade-cp explain CHECK` for details on a check.

    For several contexts, print one table with each cluster's version, end of support, earliest certificate expiry,
    container runtime, newest backup and blockers.
    """
    requested = requested_version(to, version)
    options = Options(waivers=waivers_of(waive, waive_until, force=force))
    if contexts and all_contexts:
        raise UsageError("--contexts and --all-contexts cannot be combined", fix="give only one of them")
    if contexts or all_contexts:
        from kubectl_upgrade.cli.waves.check import FleetCheck

        FleetCheck(connection, requested, options, probe_workers.value).run(contexts or [], output.value)
        return
    world = connection.world()
    checked = wait_for(world, checked_upgrade(world, requested, options, probe_workers))
    from kubectl_upgrade.checks import blockers

    for line in checked.why:
        notify(line)
    if output is Output.TABLE:
        print_check_results(checked.check_results, sys.stdout)
    else:
        sys.stdout.write(printed(checked, output))
    blocking = len(blockers(checked.check_results))
    if blocking:
        raise PreflightError(
            f"the upgrade to {checked.target} has {several(blocking, 'blocker')}",
            fix="fix the cause; `kubectl upgrade-cp explain CHECK` says whether and how a check can be waived",
        )
    if checked.intermediate_error is not None:
        raise checked.intermediate_error
    unsure = {one.check for one in checked.check_results if one.result == "unknown"}
    if unsure:
        raise AccessError(
            f"no blockers were found for the upgrade to {checked.target}, but {several(len(unsure), 'check')} could "
            "not be completed",
            fix="see the lines marked `?`: make those nodes or objects readable, then check again",
        )


async def checked_upgrade(
    world: World, requested: RequestedVersion, options: Options, probe_workers: ProbeWorkers
) -> CheckedUpgrade:
    """Inspect the cluster, choose the versions and run the checks."""
    await require_api(world)
    notify("checking the cluster and its nodes; this changes nothing")
    from kubectl_upgrade.facts.nodes import known_nodes
    from kubectl_upgrade.gather_and_plan import check_upgrade

    checked = await check_upgrade(world, requested, options, probe_workers=probe_workers.value)
    await world.state.remember_nodes(checked.facts.ca_hash, known_nodes(checked.facts.nodes))
    return checked


def printed(checked: CheckedUpgrade, output: Output) -> str:
    """The results as JSON or YAML."""
    config = checked.facts.kubeadm_config
    report = {
        "cluster": visible(config.cluster_name),
        "from": str(config.kubernetes_version),
        "to": str(checked.target),
        "checks": [result_data(check_result) for check_result in checked.check_results],
    }
    return as_text(report, output.value)
