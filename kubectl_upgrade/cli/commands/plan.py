"""`plan`: check a cluster and write its upgrade plan to a file or to stdout."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, TypeAlias

import typer

from kubectl_upgrade.cli import topics
from kubectl_upgrade.cli.commands.check import checked_upgrade
from kubectl_upgrade.cli.connecting.connection import Connection, connected
from kubectl_upgrade.cli.flag_groups import grouped
from kubectl_upgrade.cli.flags.hooks import NoHooks, print_hooks
from kubectl_upgrade.cli.flags.maintenance import (
    ContainerdFlag,
    OsUpdatesFlag,
    RebootFlag,
    maintenance_of,
    only_maintains,
    with_containerd,
)
from kubectl_upgrade.cli.flags.planning import (
    Force,
    ProbeWorkers,
    ProbeWorkersFlag,
    To,
    ToVersion,
    Waive,
    WaiveUntil,
    WorkerFlags,
    requested_version,
    waivers_of,
)
from kubectl_upgrade.cli.flags.repair import RepairFlags
from kubectl_upgrade.cli.plan_file import output_file, print_next_commands, write_text
from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import PlanError, PreflightError, UsageError
from kubectl_upgrade.model.text import several
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan

Surge: TypeAlias = Annotated[
    bool,
    typer.Option(
        "--surge",
        help="Keep Deployments with one replica available: start the replacement before the pod stops.",
        rich_help_panel=topics.DRAINS,
    ),
]


@connected
@grouped("workers", WorkerFlags)
@grouped("repairs", RepairFlags)
def plan(
    *,
    invocation: typer.Context,
    repairs: RepairFlags,
    connection: Connection,
    workers: WorkerFlags,
    version: ToVersion = "",
    to: To = "",
    output: Annotated[
        Path | None,
        typer.Option("--output", "-o", metavar="FILE", help="Write the plan to FILE instead of stdout."),
    ] = None,
    via: Annotated[
        list[str] | None,
        typer.Option(
            "--via",
            metavar="VERSION",
            help="Patch version for an intermediate minor; repeatable. Default: the newest that all control planes "
            "can install.",
            rich_help_panel=topics.VERSION,
        ),
    ] = None,
    waive: Waive = None,
    waive_until: WaiveUntil = "",
    force: Force = False,
    restart_once: Annotated[
        bool,
        typer.Option(
            "--restart-once/--no-restart-once",
            help="Replace the components of a control plane and its kubelet in a single restart. Otherwise kubeadm "
            "restarts them one at a time.",
            rich_help_panel=topics.CONTROL_PLANES,
        ),
    ] = True,
    no_kubelet_via_endpoint: Annotated[
        bool,
        typer.Option(
            "--no-kubelet-via-endpoint",
            help="With --no-restart-once: keep a control plane's kubelet connected to the local API server while "
            "kubeadm replaces it. This is slower.",
            rich_help_panel=topics.RARE,
            hidden=True,
        ),
    ] = False,
    no_trial: Annotated[
        bool,
        typer.Option(
            "--no-trial",
            help="Do not test the new version on a copy of the data first.",
            rich_help_panel=topics.CONTROL_PLANES,
        ),
    ] = False,
    two_step: Annotated[
        bool,
        typer.Option(
            "--two-step",
            help="Let the new control planes emulate the current minor, then pause. The next `apply` completes the "
            "upgrade.",
            rich_help_panel=topics.CONTROL_PLANES,
        ),
    ] = False,
    reconfigure: Annotated[
        bool,
        typer.Option(
            "--reconfigure",
            help="Roll out the current kubeadm-config and kubelet-config, without an upgrade.",
            rich_help_panel=topics.MAINTENANCE,
        ),
    ] = False,
    renew_certificates: Annotated[
        bool,
        typer.Option(
            "--renew-certificates",
            help="Renew the certificates that kubeadm manages, without an upgrade.",
            rich_help_panel=topics.MAINTENANCE,
        ),
    ] = False,
    no_availability_probe: Annotated[
        bool,
        typer.Option(
            "--no-availability-probe",
            help="Do not measure the availability of the API during the upgrade.",
            rich_help_panel=topics.RARE,
            hidden=True,
        ),
    ] = False,
    os_updates: OsUpdatesFlag = None,
    reboot: RebootFlag = None,
    containerd: ContainerdFlag = None,
    surge: Surge = False,
    no_hooks: NoHooks = False,
    probe_workers: ProbeWorkersFlag = ProbeWorkers.AUTO,
) -> None:
    """Check the cluster and write its upgrade plan to stdout or to -o FILE. Changes nothing in the cluster.

    Exits 4 if a check blocks the upgrade. You can then read the plan, but `apply` refuses it.

    \b
    Examples:
      # Upgrade to the newest patch version of the next minor
      kubectl upgrade-cp plan -o p.yaml

    \b
      # Upgrade one worker first, wait 10 minutes, then a quarter at a time
      kubectl upgrade-cp plan --to v1.37.3 -o p.yaml \\
        --canary 1 --soak 10m --max-unavailable 25%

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

        choices = choices_of(repairs, workers.exclude or (), waive or [], waive_until, trial=not no_trial)
        plan_repair(connection, repairs, choices, output_file(output))
        return
    requested = requested_version(to, version)
    renews = reconfigure or renew_certificates
    if renews and (to or version):
        raise UsageError(
            f"an upgrade to {to or version} already rolls out the configuration and renews the certificates",
            fix="remove --reconfigure and --renew-certificates, or remove the version to stay at the current one",
        )
    options = Options(
        waivers=waivers_of(waive, waive_until, force=force),
        max_unavailable=workers.share(),
        drain_seconds=workers.drain_timeout,
        surge=surge,
        pool_options=workers.pool_options(),
        selection=workers.selection(),
        one_restart=restart_once,
        kubelet_via_endpoint=not no_kubelet_via_endpoint,
        trial=not no_trial,
        two_step=two_step,
        reconfigure=reconfigure,
        renew_certificates=renew_certificates,
        availability_probe=not no_availability_probe,
        hooks={} if no_hooks else None,
        # a setting that asks for updates does not count here: they would drain every node
        maintenance=None if renews and os_updates is None and reboot is None else maintenance_of(os_updates, reboot),
        same_version=renews or only_maintains(os_updates, reboot, version=to or version),
        via=tuple(_version("--via", text) for text in via or []),
    )
    options = with_containerd(options, containerd, reboot, version=to or version)
    if options.same_version and (via or two_step):
        raise UsageError("--via and --two-step need a target version", fix="add --to VERSION")
    output = output_file(output)
    world = connection.world()
    checked = wait_for(world, checked_upgrade(world, requested, options, probe_workers))
    from kubectl_upgrade.checks import blockers
    from kubectl_upgrade.gather_and_plan import plan_upgrade

    for line in checked.why:
        notify(line)
    print_check_results(checked.check_results)
    made = plan_upgrade(checked)
    if reconfigure and not made.hops and not blockers(checked.check_results):
        notify("all nodes already match kubeadm-config and kubelet-config")
    stops = write_plan(made, output, blockers=len(blockers(checked.check_results)))
    print_hooks(made, checked.options.hooks)
    if stops:
        raise PreflightError(
            f"{several(stops, 'blocker')} (see above); the plan was written, but `apply` will refuse it",
            fix="fix the cause, or use --waive CHECK=REASON@until=DATE where that is allowed, then plan again; "
            "`kubectl upgrade-cp explain CHECK` has the details",
        )


def _is_refused(made: Plan, text: str) -> bool:
    """Would `apply` refuse this plan as unsafe? Also prints why."""
    from kubectl_upgrade.planfile.read import load_checked

    if not made.hops:
        return False
    try:
        load_checked(text.encode(), "the plan")
    except PlanError as error:
        notify(f"BLOCKS  {error.message}")
        return True
    return False


def write_plan(made: Plan, file: Path | None = None, command: str = "plan", *, blockers: int = 0) -> int:
    """Write the plan to the file or to stdout, and print the next commands to stderr.

    `command`: the one that made the plan. `blockers`: how many the checks found. Returns that number, or 1 if they
    found none but the plan is unsafe. `apply` is suggested only if the result is 0.
    """
    from kubectl_upgrade.planfile.write import write

    text = write(made)
    blockers = blockers or int(_is_refused(made, text))
    write_text(text, file)
    print_plan(made)
    print_next_commands(file, command, blocked=bool(blockers))
    return blockers


def print_plan(made: Plan) -> None:
    """Print the plan's cluster, versions and digest, and how long it may take."""
    from kubectl_upgrade.planfile.overview import overview
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.report.plan_warnings.risks import risks
    from kubectl_upgrade.report.review import size

    if any(entry.result == "blocker" for entry in made.preflight) and not made.hops:
        notify("the plan has no steps, because a check blocks (above)")
    elif not made.hops:
        from_, to = made.cluster.from_, made.cluster.to
        notify("nothing to do" if from_ == to else f"nothing to do between {from_} and {to}")
    way = f"{made.cluster.from_} -> {made.cluster.to}"
    if made.is_maintenance:
        way = f"maintenance, Kubernetes stays at {made.cluster.to}"
    notify(f"plan for {made.cluster.name}: {way}, digest {digest(made)}")
    if made.hops:
        notify(size(made))
        if made.surge:
            notify(overview(made)["Surge"])
        for risk in risks(made):
            notify(f"warning: {risk}")


def _version(flag: str, text: str) -> Version:
    try:
        return Version.parse(text)
    except ValueError as error:
        raise UsageError(f"{flag}: {error}", fix=f"give a full version: {flag} v1.35.4") from error
