"""`check`: run the checks of an upgrade without writing a plan."""

import sys
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.flags.choices import PlanFlags, PolicyFile
from kubectl_upgrade.cli.flags.planning import (
    Force,
    MayLose,
    ProbeWorkersFlag,
    To,
    ToVersion,
    Waive,
    WaiveUntil,
)
from kubectl_upgrade.cli.planning.run_checks import checked_upgrade, print_choices
from kubectl_upgrade.cli.policy.choices import Choices, choices_from
from kubectl_upgrade.cli.terminal.findings import count_blockers, print_check_results, result_data
from kubectl_upgrade.cli.terminal.output import as_text
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import AccessError, PreflightError, UsageError
from kubectl_upgrade.text.formatting import several, visible

if TYPE_CHECKING:
    from kubectl_upgrade.operations.plan import CheckedUpgrade


Output = Literal["table", "json", "yaml"]


@with_connection_flags
def check(
    *,
    invocation: typer.Context,
    connection: Connection,
    version: ToVersion = "",
    to: To = "",
    policy: PolicyFile = None,
    output: Annotated[Output, typer.Option("--output", "-o", help="Output format.")] = "table",
    contexts: Annotated[
        list[str] | None,
        typer.Option("--contexts", metavar="NAME,...", help="Check these contexts, and print one row for each."),
    ] = None,
    all_contexts: Annotated[
        bool, typer.Option("--all-contexts", help="Check every context of the kubeconfig, and print one row for each.")
    ] = False,
    may_lose: MayLose = None,
    waive: Waive = None,
    waive_until: WaiveUntil = "",
    force: Force = False,
    probe_workers: ProbeWorkersFlag = "auto",
) -> None:
    """Run the checks of an upgrade and print their results. Writes no plan and changes nothing.

    Exits 4 if a check finds a blocker, and 6 if there is no blocker but some checks could not be completed. Run
    `kubectl upgrade-cp explain CHECK` for details on a check. With -f, it also refuses a policy that `plan` would.

    For several contexts, print one table with each cluster's version, end of support, earliest certificate expiry,
    container runtime, newest backup and blockers.
    """
    if contexts and all_contexts:
        raise UsageError("--contexts and --all-contexts cannot be combined", fix="give only one of them")
    flags = PlanFlags(
        version=version,
        to=to,
        may_lose=may_lose,
        waive=waive,
        waive_until=waive_until,
        force=force,
        probe_workers=probe_workers,
    )
    if not policy:
        flags = replace(flags, os_updates="none")  # whatever the settings say, check only the upgrade
    with choices_from(flags, policy, invocation) as chosen:
        if contexts or all_contexts:
            _check_fleet(connection, chosen, contexts or [], output)
            return
        world = connection.world()
        checked = wait_for(world, checked_upgrade(world, chosen))
        from kubectl_upgrade.cli.planning.usable_plan import try_planning

        print_choices(checked)
        if output == "table":
            print_check_results(checked.check_results, sys.stdout)
        else:
            sys.stdout.write(format_results(checked, output))
        if policy:
            try_planning(checked)
    blocking = count_blockers(checked.check_results)
    subject = "the maintenance" if chosen.options.same_version else f"the upgrade to {checked.target}"
    if blocking:
        raise PreflightError(
            f"{subject} has {several(blocking, 'blocker')}",
            fix="fix the cause; `kubectl upgrade-cp explain CHECK` says whether and how a check can be waived",
        )
    if checked.intermediate_error is not None:
        raise checked.intermediate_error
    unsure = {result.check for result in checked.check_results if result.result == "unknown"}
    if unsure:
        raise AccessError(
            f"no blockers were found for {subject}, but {several(len(unsure), 'check')} could not be completed",
            fix="see the lines marked `?`: make those nodes or objects readable, then check again",
        )


def _check_fleet(connection: Connection, chosen: Choices, contexts: list[str], output: Output) -> None:
    from kubectl_upgrade.cli.waves.check import FleetCheck

    if chosen.options.same_version:
        raise UsageError(
            "the policy asks for maintenance without an upgrade, which cannot be checked for several contexts at once",
            fix="add --to VERSION, or check one cluster at a time with --context",
        )
    has_policy = chosen.origins is not None
    fleet = FleetCheck(connection, chosen.requested, chosen.options, chosen.probe_workers, has_policy)
    fleet.run(contexts, output)


def format_results(checked: CheckedUpgrade, output: Output) -> str:
    """The results as JSON or YAML."""
    config = checked.facts.kubeadm_config
    report = {
        "cluster": visible(config.cluster_name),
        "from": str(config.kubernetes_version),
        "to": str(checked.target),
        "checks": [result_data(check_result) for check_result in checked.check_results],
    }
    return as_text(report, output)
