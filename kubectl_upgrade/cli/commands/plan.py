"""`plan`: check a cluster and write its upgrade plan to a file or to stdout."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.commands.check import checked_upgrade, print_choices
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.flag_groups import with_flag_group
from kubectl_upgrade.cli.flags.choices import PlanFlags, PolicyFile
from kubectl_upgrade.cli.flags.hooks import print_hooks, warn_about_misnamed_hooks
from kubectl_upgrade.cli.flags.repair import RepairFlags
from kubectl_upgrade.cli.open_runs import check_open_run
from kubectl_upgrade.cli.plan_file import output_file, print_next_commands, write_text
from kubectl_upgrade.cli.plan_origin import origin_of
from kubectl_upgrade.cli.policy.choices import Choices, choices_from
from kubectl_upgrade.cli.terminal.findings import count_blockers, print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.text import several

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Estimate
    from kubectl_upgrade.operations.plan import CheckedUpgrade
    from kubectl_upgrade.planfile.plan import Plan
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
        from kubectl_upgrade.cli.usable_plan import usable_plan
        from kubectl_upgrade.facts.pace import pace_of
        from kubectl_upgrade.planner.undrained import no_drain_offer
        from kubectl_upgrade.report.estimate import estimate_beside_review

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


def write_plan(
    made: Plan,
    file: Path | None = None,
    command: str = "plan",
    *,
    origin: str = "",
    blockers: int = 0,
    expected: Estimate | None = None,
) -> None:
    """Write the plan to the file or to stdout, and print the next commands to stderr.

    `command`: the one that made the plan. `origin`: its `origin_of`. `blockers`: how many the checks found.
    Raises PreflightError if they found none but the plan is unsafe; it is then written, so that it can be corrected.
    """
    from kubectl_upgrade.cli.usable_plan import require_valid
    from kubectl_upgrade.operations.prepare import stages_to_prepare
    from kubectl_upgrade.planfile.write import write

    text = write(replace(made, origin=origin))
    write_text(text, file)
    if not blockers:
        require_valid(made, text)
    print_plan(made, expected)
    can_prepare = not made.is_rollback and bool(made.hops and stages_to_prepare(made.hops[0]))
    print_next_commands(file, command, blocked=bool(blockers), can_prepare=can_prepare)


def print_plan(made: Plan, expected: Estimate | None = None) -> None:
    """Print the plan's cluster, versions and digest, and how long it may take: by default, going by the plan alone."""
    from kubectl_upgrade.planfile.overview import node_counts, overview
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.report.estimate import estimate
    from kubectl_upgrade.report.plan_warnings.risks import risks

    if any(entry.result == "blocker" for entry in made.preflight) and not made.hops:
        notify("the plan has no steps, because a check blocks (above)")
    elif not made.hops:
        from_, to = made.cluster.from_, made.cluster.to
        notify("nothing to do" if from_ == to else f"nothing to do between {from_} and {to}")
    way = f"{made.cluster.from_} -> {made.cluster.to}"
    if made.is_maintenance:
        way = f"maintenance, Kubernetes stays at {made.cluster.to}"
    notify(f"plan for {made.cluster.name}: {way}, digest {digest(made)}")
    if made.downloads:
        notify(f"it uploads the downloads {made.downloads}; compare that with the digest from `download`")
    if made.hops:
        notify(f"{node_counts(made)}; {(expected or estimate(made)).line}")
        if made.surge:
            notify(overview(made)["Surge"])
        for risk in risks(made):
            notify(f"warning: {risk}")
