"""Prints the summary of a run."""

import sys
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.tables import table_lines
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_text
from kubectl_upgrade.text.formatting import duration, natural_sort_key, several, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.model.run import journal_event
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.report.times import NodeTimes

# how many nodes the table of times lists, the slowest first
_LISTED_NODES = 8
# how many lines each section about workloads has; the report has all of them
_LISTED_WORKLOADS = 4
_CELL = 7


def left_behind_lines(plan: Plan, unplanned: Iterable[str] = ()) -> Iterator[str]:
    """Yield a line with the nodes that keep their old kubelet, if any. `unplanned`: those that the plan lacks."""
    from kubectl_upgrade.planfile.stages.targets import awaiting_deletion, left_behind

    names = tuple(dict.fromkeys((*left_behind(plan), *awaiting_deletion(plan), *unplanned)))
    if names:
        yield f"kubelets that this plan does not upgrade: {some_of(names, 10)}"


def print_summary(plan: Plan, history: History, *, verbose: bool = False) -> None:
    """Print the summary of a real run. `verbose` adds the times of the nodes, and the add-ons that it did not touch."""
    run = history.journal.run[:8]
    if verbose and not plan.is_maintenance and (others := list(_not_touched(plan, history.neighbours))):
        notify("\n".join(("\nNot upgraded:", *others)))
    print_facts(plan, history, run, f"{plan.cluster.name} is at {plan.cluster.to}", verbose=verbose)
    if not plan.is_maintenance:
        if history.neighbours and not verbose:
            for expiry in history.neighbours.serving_certificates:
                notify(f"kubelet: {expiry}")
        notify(f"If an installer such as kubespray manages the cluster, set {plan.cluster.to.bare} there too.")
    details = "For details" if plan.is_maintenance else "For times, and add-ons that were not upgraded"
    notify(f"{details}: kubectl upgrade-cp report {run}")
    print_result(plan, history)


def print_facts(plan: Plan, history: History, run: str, state: str, *, verbose: bool) -> None:
    """Print the cluster's state, the availability of the API, and what remains on the cluster."""
    from kubectl_upgrade.engine.handlers.backups import backup_directories
    from kubectl_upgrade.report.availability import availability_lines
    from kubectl_upgrade.report.times import times_of

    if verbose:
        for line in time_lines(times_of(history), columns_of(sys.stderr)):
            notify(line)
    notify(f"\n{state}; the run's locks were removed.")
    for line in (*availability_lines(history), *left_behind_lines(plan, history.unplanned)):
        notify(line)
    for directory, nodes in backup_directories(plan, history, run):
        notify(f"Backups stay on {nodes} in {directory}. They contain every Secret; see `kubectl upgrade-cp backups`.")


def print_result(plan: Plan, history: History, *, rehearsal: bool = False) -> None:
    """Print the last lines of a run. If the outcome is wider than the terminal, each sentence gets its own line."""
    *details, outcome = result_lines(plan, history, rehearsal=rehearsal)
    if rehearsal:
        outcome = f"Simulated: {outcome}"
    if 0 < columns_of(sys.stderr) < len(outcome):
        outcome = outcome.replace(". ", ".\n")
    for line in ("", *details, outcome):
        notify(line)


def result_lines(plan: Plan, history: History, *, rehearsal: bool = False) -> Iterator[str]:
    """The end of a summary: skipped trials, workloads, and the outcome. The last line refers to the first two."""
    from kubectl_upgrade.report.applications import undrained_nodes, undrained_section
    from kubectl_upgrade.report.lost_data import loss_sections, losses_of
    from kubectl_upgrade.report.skipped_trials import in_rehearsal, skipped_trials
    from kubectl_upgrade.report.workloads import first_lines, health_verdict, not_worse_line, workload_sections

    skipped = skipped_trials(history.not_tried)
    if rehearsal:
        skipped = in_rehearsal(skipped)
    yield from (f"warning: {trial}" for trial in skipped)
    of_pods = loss_sections(losses_of(plan, history)) | undrained_section(undrained_nodes(history))
    sections = {heading: first_lines(lines, _LISTED_WORKLOADS) for heading, lines in of_pods.items()}
    for heading, lines in (sections | workload_sections(history.health, _LISTED_WORKLOADS)).items():
        yield f"{heading}:"
        yield from (f"  {line}" for line in lines)
    if not_worse := not_worse_line(history.health):
        yield not_worse
    steps = ", ".join(dict.fromkeys(trial.step for trial in skipped))
    outcome = f"{_work_done(plan, history)} {history.with_downtime(health_verdict(history.health))}"
    yield f"{outcome} Skipped: {steps} (see above)." if skipped else outcome


def _work_done(plan: Plan, history: History) -> str:
    """Return a sentence such as `Upgraded 5 of 6 nodes in ...`, with the duration and any kubelets left behind."""
    from kubectl_upgrade.planfile.stages.targets import last_changes, left_behind, node_targets

    verb = {"upgrade": "Upgraded", "rollback": "Rolled back", "maintenance": "Maintained"}[plan.purpose]
    planned = last_changes(plan)
    finished = history.count_done(planned)
    nodes = (f"{finished} of " if finished < len(planned) else "") + several(len(planned), "node")
    rollouts = _finished_rollouts(plan, history)
    took = duration(history.total_seconds)
    took = f"; this client took the run over and worked for {took}" if history.shared else f" in {took}"
    behind = {node.name for node in node_targets(plan)}.intersection(left_behind(plan)).union(history.unplanned)
    left = f", and left {several(len(behind), 'kubelet')} behind" if behind else ""
    return f"{verb} {nodes}{rollouts}{took}{left}."


def _finished_rollouts(plan: Plan, history: History) -> str:
    """Count the Cluster API groups (MachineDeployments and Cluster topologies) whose Machines were replaced.

    Returns a part of a sentence, such as ` and 1 of 2 groups of Machines`, or "" if the plan has no such group.
    """
    from kubectl_upgrade.planfile.stages.targets import awaiting_deletion, left_behind, rolled_out, stage_targets
    from kubectl_upgrade.steps.targets import Managed

    planned = {
        stage_target.target.name for stage_target in stage_targets(plan) if isinstance(stage_target.target, Managed)
    }
    behind = {*left_behind(plan), *awaiting_deletion(plan)}
    members = (entry for hop in plan.hops for entry in rolled_out(plan, hop) if entry.topology)
    owners = {(entry.namespace, entry.owner) for entry in members if Managed.of(entry).name in behind}
    behind |= {Managed.of(c).name for c in plan.cluster_topologies if (c.namespace, f"Cluster/{c.name}") in owners}
    finished = len((history.nodes_done(plan) & planned) - behind)
    part = f"{finished} of " if finished < len(planned) else ""
    return f" and {part}{several(len(planned), 'group')} of Machines" if planned else ""


def _not_touched(plan: Plan, neighbours: journal_event.Neighbours | None) -> Iterator[str]:
    from kubectl_upgrade.report.run_summary import NOT_UPGRADED, not_managed_by_kubeadm, other_add_ons

    for name, why in not_managed_by_kubeadm(plan):
        yield f"  {name:<18}{why}"
    if neighbours is None:
        yield f"  {NOT_UPGRADED}: they could not be listed"
        return
    for kind, add_ons in other_add_ons(neighbours):
        yield from wrap_text(f"  {kind:<18}", "\n".join(add_ons), sys.stderr)


def time_lines(times: dict[str, NodeTimes], columns: int) -> Iterator[str]:
    """A table of the slowest targets and their times, for a terminal with so many columns; 0 for no limit."""
    from kubectl_upgrade.report.times import TIME_COLUMNS, TIMES_TITLE

    slowest = sorted(times, key=lambda name: times[name].total, reverse=True)[:_LISTED_NODES]
    rows = [tuple(map(str.upper, TIME_COLUMNS))]
    rows += [(name, *times[name].cells) for name in sorted(slowest, key=natural_sort_key)]
    yield f"\n{TIMES_TITLE}:"
    yield from table_lines([(name, *(cell.rjust(_CELL) for cell in cells)) for name, *cells in rows], columns)
    if len(times) > _LISTED_NODES:
        mean = sum(node.total for node in times.values()) / len(times)
        yield f"{len(times) - _LISTED_NODES} faster not shown; the mean over all targets is {duration(mean)}"
