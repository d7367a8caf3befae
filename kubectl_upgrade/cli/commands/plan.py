"""`plan`: check a cluster and write its upgrade plan to a file or to stdout."""

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.flag_groups import with_flag_group
from kubectl_upgrade.cli.flags.choices import PlanFlags, PolicyFile
from kubectl_upgrade.cli.flags.hooks import print_hooks, warn_about_misnamed_hooks
from kubectl_upgrade.cli.flags.repair import RepairFlags
from kubectl_upgrade.cli.plan_files.open_runs import check_open_run
from kubectl_upgrade.cli.plan_files.plan_file import output_file
from kubectl_upgrade.cli.planning.plan_origin import origin_of
from kubectl_upgrade.cli.planning.run_checks import checked_upgrade, print_choices
from kubectl_upgrade.cli.planning.write_plan import write_plan
from kubectl_upgrade.cli.policy.choices import Choices, choices_from
from kubectl_upgrade.cli.terminal.findings import count_blockers, print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.text.formatting import several

if TYPE_CHECKING:
    from kubectl_upgrade.operations.plan import CheckedUpgrade
    from kubectl_upgrade.world import World


@with_connection_flags
@with_flag_group("flags", PlanFlags)
@with_flag_group("repairs", RepairFlags)
def plan(
    *,
    invocation: typer.Context,
    repairs: RepairFlags,
    connection: Connection,
    flags: PlanFlags,
    policy: PolicyFile = None,
    output: Annotated[
        Path | None,
        typer.Option("--output", "-o", metavar="FILE", help="Write the plan to FILE instead of stdout."),
    ] = None,
) -> None:
    """Check the cluster and write its upgrade plan to stdout or to -o FILE. Changes nothing in the cluster.

    Exits 4 if a check blocks the upgrade. You can then read the plan, but `apply` refuses it.

    \b
    Examples:
      # Upgrade to the newest patch version of the next minor
      kubectl upgrade-cp plan -o p.yaml

    \b
      # Upgrade two workers first, wait 10 minutes, then a quarter at a time
      kubectl upgrade-cp plan --to v1.37.3 -o p.yaml \\
        --canary 2 --soak 10m --max-unavailable 25%

    \b
      # Take the version, limits, pools and waivers from a file in Git
      kubectl upgrade-cp plan -f upgrade.yaml -o p.yaml

    \b
      # Install security updates and reboot; Kubernetes stays at its version
      kubectl upgrade-cp plan --os-updates security -o p.yaml

    \b
      # Accept a blocker until a date
      kubectl upgrade-cp plan -o p.yaml \\
        --waive 'cgroup-v1=migration is planned@until=YYYY-MM-DD'
    """  # noqa: D301 - click needs the character \b
    repairs.check(invocation, vars(connection))
    if repairs.repair:
        from kubectl_upgrade.cli.repair.plan import choices_of, plan_repair

        choices = choices_of(
            repairs, flags.exclude or (), flags.waive or [], flags.waive_until, trial=not flags.no_trial
        )
        plan_repair(connection, repairs, choices, output_file(output))
        return
    with choices_from(flags, policy, invocation) as chosen:
        output = output_file(output)
        world = connection.world()
        checked, how_to_continue = wait_for(world, _checked(world, chosen, output))
        from kubectl_upgrade.checks import blockers
        from kubectl_upgrade.cli.planning.usable_plan import usable_plan
        from kubectl_upgrade.facts.pace import pace_of
        from kubectl_upgrade.planner.pools.undrained import no_drain_offer
        from kubectl_upgrade.review.estimate import estimate_beside_review

        print_choices(checked)
        print_check_results(checked.check_results)
        if offer := no_drain_offer(checked.facts, checked.context, checked.check_results):
            notify(f"note: {offer}")
        made = usable_plan(checked)
    if chosen.options.reconfigure and not made.hops and not blockers(checked.check_results):
        notify("all nodes already match kubeadm-config and kubelet-config")
    origin = origin_of(invocation, PlanFlags, policy=policy[0] if policy else None)
    last_run = asyncio.run(world.state.last_run(made.cluster.uid))
    expected = estimate_beside_review(made, pace_of(checked.facts, timed=False), last_run)
    stops = count_blockers(checked.check_results)
    write_plan(made, output, origin=origin, blockers=stops, expected=expected)
    print_hooks(made, checked.options.hooks)
    if chosen.options.hooks is None:  # without --no-hooks
        warn_about_misnamed_hooks(connection.hooks)
    if stops:
        raise PreflightError(
            f"{several(stops, 'blocker')} (see above); the plan was written, but `apply` will refuse it",
            fix=how_to_continue
            or "fix the cause, or use --waive CHECK=REASON@until=DATE where that is allowed, then plan again; "
            "`kubectl upgrade-cp explain CHECK` has the details",
        )


async def _checked(world: World, chosen: Choices, output: Path | None) -> tuple[CheckedUpgrade, str]:
    """The results of the checks, and how to continue the cluster's unfinished run, which is printed before them."""
    how_to_continue = await check_open_run(world, output)
    if how_to_continue:
        notify(how_to_continue)
    return await checked_upgrade(world, chosen), how_to_continue
