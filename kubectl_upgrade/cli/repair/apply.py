"""Applies or aborts a repair plan, which restores a broken control plane over ssh.

The API server may be down, so nodes are found from `Leads`: the cluster's CA and the addresses that this machine knows.
"""

from contextlib import nullcontext

from kubectl_upgrade import full_version
from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.cli.connecting.connection import Connection, who
from kubectl_upgrade.cli.flags.apply import ApplyFlags
from kubectl_upgrade.cli.repair.plan import print_findings, print_repair
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.progress import JsonProgress, PlainProgress
from kubectl_upgrade.cli.terminal.signals import ask, wait_for
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import PreflightError, StoppedError, UpgradeError, UsageError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.execution.apply import abort_repair, apply_repair
from kubectl_upgrade.repair.execution.drift import leads_of
from kubectl_upgrade.repair.execution.outcome import await_outcome, require_success
from kubectl_upgrade.repair.local_clues import from_kubeconfig, with_known_nodes
from kubectl_upgrade.repair.plans.plan import HOP, RepairPlan
from kubectl_upgrade.repair.plans.summary import next_steps, repairs
from kubectl_upgrade.text.formatting import duration
from kubectl_upgrade.world import World


def check_flags(plan: RepairPlan, flags: ApplyFlags) -> None:
    """Raise UsageError for a flag that does not fit a repair."""
    if flags.campaign or flags.only or flags.ignored or flags.backup_to:
        raise UsageError(
            "--campaign, --only, --ignore-workload and --backup-to do not apply to a repair", fix="leave them out"
        )
    stages = [stage.stage for stage in plan.stages]
    if flags.pause_after and flags.pause_after.removeprefix(f"{HOP}/") not in stages:
        raise UsageError(f"the plan has no stage {flags.pause_after}", fix=f"its stages: {', '.join(stages)}")


def run_repair(
    world: World, plan: RepairPlan, connection: Connection, flags: ApplyFlags, command: ApplyCommand
) -> list[str]:
    """Apply the plan with progress output. Prints the summary, and returns its lines."""
    events = JsonProgress(world.clock, world.context) if flags.progress == "json" else None
    watch = events or PlainProgress(world.clock, verbose=flags.verbose, ticks=True)
    options = ApplyOptions(
        who=who(),
        tool=full_version(),
        watch=watch,
        stop=Stop(),
        limits=Limits(pause_after=flags.pause_after),
        command=command,
    )
    with events.begin_and_end(plan) if events else nullcontext():
        leads = leads_of(plan, with_known_nodes(from_kubeconfig(connection.options(0))))
        summary = wait_for(world, perform(world, plan, leads, options, flags), options.stop)
    for line in summary:
        notify(line)
    return summary


async def perform(world: World, plan: RepairPlan, leads: Leads, options: ApplyOptions, flags: ApplyFlags) -> list[str]:
    """Confirm and apply the plan, and return the summary. Raises StepError if the fault remains."""
    if plan.blockers:
        print_findings(plan.blockers)
        raise PreflightError("the plan has blockers", f"fix them, then plan again: {PLAN_REPAIR}", resumable=False)
    if not plan.stages:
        return ["nothing to do: the control plane needed no repair when the plan was made"]
    print_repair(plan)
    if flags.confirm and await ask("Type `yes` to continue: ") != "yes":
        raise StoppedError("not confirmed; nothing was changed", resumable=False)
    began = world.clock.monotonic()
    failed_writes = await apply_repair(world, plan, leads, options, take_over=flags.take_over)
    cluster_and_duration = f"{plan.cluster.name} in {duration(world.clock.monotonic() - began)}:"
    details = [f"  - {part}" for part in repairs(plan)]
    if remaining := list(next_steps(plan)):
        details.append("Next:")
        details += [f"  - {step}" for step in remaining]
    notify("inspecting the cluster again")
    options.stop.finishes_step = False  # nothing is left to finish after Ctrl-C
    try:
        outcome = await await_outcome(world, plan, leads, failed_writes)
    except UpgradeError as error:
        require_success([*failed_writes.values()])
        what_next = f"The cluster could not be inspected again: {error.message}. Try: {PLAN_REPAIR}"
    else:
        print_findings(outcome.next_plan.diagnosis)
        require_success(outcome.failures)
        if not outcome.has_other_faults:
            return [f"Repaired {cluster_and_duration}", *details, "Every API server has accepted a write."]
        what_next = f"The cluster has further faults (see above). Plan again now: {PLAN_REPAIR}"
    return [f"Applied the plan for {cluster_and_duration}", *details, what_next]


def end_repair(world: World, plan: RepairPlan, run: str) -> None:
    """Abort the run with the ID `run`, or this machine's repair if `run` is empty."""
    options = ApplyOptions(
        who=who(), tool=full_version(), watch=PlainProgress(world.clock, verbose=False), stop=Stop(command="abort")
    )
    wait_for(world, abort_repair(world, plan, options, run))
    notify(f"the repair has ended. Control planes that it has stopped stay stopped until the next one: {PLAN_REPAIR}")
