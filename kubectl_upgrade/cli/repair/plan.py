"""`plan --repair`: inspects a broken control plane over ssh, and writes a plan that repairs it.

The API server may be down, so the search for nodes starts from `Leads`: the kubeconfig's server and CA, the nodes that
earlier commands have seen, and --host.
"""

import re
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.flags.planning import waivers_of
from kubectl_upgrade.cli.flags.repair import RepairFlags
from kubectl_upgrade.cli.plan_files.open_runs import protect_from_repair
from kubectl_upgrade.cli.plan_files.plan_file import print_next_commands, write_text
from kubectl_upgrade.cli.terminal.findings import finding_lines
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import PreflightError, UsageError
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.diagnosis.diagnose import Choices, diagnose
from kubectl_upgrade.repair.discovery.find_nodes import Leads, discover, remember
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.local_clues import from_kubeconfig, with_known_nodes
from kubectl_upgrade.repair.plans.plan import GONE, SNAPSHOT, GoneWaiver, RepairPlan
from kubectl_upgrade.repair.plans.plan_file import write_repair
from kubectl_upgrade.repair.plans.summary import repairs
from kubectl_upgrade.review.repair_review import grouped_findings, repair_review
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.world import World


def choices_of(flags: RepairFlags, exclude: Sequence[str], waive: list[str], until: str, *, trial: bool) -> Choices:
    """Convert the flags to the choices of a repair. Raises UsageError for a value that its plan cannot contain."""
    if flags.restore is not None and not re.fullmatch(SNAPSHOT, flags.restore):
        raise UsageError(
            f"--restore {flags.restore!r} is neither the name of a backup nor a plain absolute path",
            fix="give a name from /var/backups/upgrade-cp, such as 1a2b3c4d-v1.37.3; or copy your snapshot to a "
            "control plane node and give its path there, such as /root/etcd.db",
        )
    waivers = waivers_of(waive, until, force=False, only=GONE)
    return Choices(
        restore=re.sub("/+", "/", flags.restore or ""),
        excluded=frozenset(_split(exclude)),
        waivers=tuple(GoneWaiver(check=GONE, reason=waiver.reason, until=waiver.until) for waiver in waivers),
        trial=trial,
    )


def _split(values: Sequence[str]) -> tuple[str, ...]:
    return tuple(word.strip() for value in values for word in value.split(","))


def plan_repair(connection: Connection, flags: RepairFlags, choices: Choices, file: Path | None) -> None:
    """Diagnose the cluster, and write the plan to the file or to stdout."""
    hosts = _split(flags.host or ())
    for host in hosts:
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9.-]*|[0-9a-f]*:[0-9a-f]*:[0-9a-f:]*", host):
            raise UsageError(
                f"--host {host!r} is not an address or a host name",
                fix="give the user with --ssh-user, and a port in your ssh configuration",
            )
    world = connection.world()
    leads = replace(with_known_nodes(from_kubeconfig(connection.options(0))), hosts=hosts)
    notify(f"inspecting the nodes of {leads.name} over ssh")
    survey, plan = wait_for(world, _diagnosed(world, leads, choices, file))
    notify(f"found {some_of([node.name for node in plan.control_planes])} and {several(len(survey.workers), 'worker')}")
    print_findings(plan.diagnosis)
    write_text(write_repair(plan), file)
    if plan.blockers:
        raise PreflightError(
            f"{several(len(grouped_findings(plan.blockers)), 'blocker')} (see above), so the plan has no steps",
            fix="do what each one says, then plan again",
        )
    if plan.stages:
        print_repair(plan)
        print_next_commands(file, "plan --repair", blocked=False)
    else:
        notify(
            "nothing to repair: all nodes and control plane components are Ready. If kubectl still fails, check your "
            f"network, or copy a new kubeconfig from /etc/kubernetes/admin.conf on {plan.control_planes[0].name}"
        )


async def _diagnosed(world: World, leads: Leads, choices: Choices, file: Path | None) -> tuple[Survey, RepairPlan]:
    """Inspect the nodes, and return the survey and the plan. Raises UsageError if an unfinished run needs `file`."""
    survey = await discover(world, leads, choices.restore)
    await remember(world, survey, leads)
    plan = diagnose(survey, leads, choices)
    await protect_from_repair(world, file, plan.cluster.ca_hash, {node.run for node in survey.nodes.values()} - {""})
    return survey, plan


def print_findings(entries: Sequence[PreflightEntry]) -> None:
    """Print a diagnosis like the findings of checks."""
    for line in finding_lines(grouped_findings(entries), "", sys.stderr, worst_last=sys.stderr.isatty()):
        print(line, file=sys.stderr)


def print_repair(plan: RepairPlan) -> None:
    """Print what the plan does and what it loses."""
    review = repair_review(plan)
    notify("\n  - ".join((f"{review.title}:", *repairs(plan))))
    notify(f"digest {review.digest}")
    for warning in review.warnings:
        notify(f"warning: {warning}")
