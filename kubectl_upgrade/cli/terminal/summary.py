"""Prints the summary of a run."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from shutil import get_terminal_size
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.wrapping import wrapped
from kubectl_upgrade.model.text import duration, natural, several, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.facts.add_ons import UnmanagedAddOns
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.report.figures import NodeTimes

# how many nodes the table of times lists, the slowest first
_LISTED_NODES = 8
# how many workloads are named for each excuse; the report has all of them
_LISTED_EXCUSES = 10
_COLUMNS = ("total", "prepare", "kubeadm", "drain", "waits", "rest")
_CELL = 8


def left_behind_lines(plan: Plan) -> Iterator[str]:
    """One line, or none if the plan upgrades every kubelet."""
    from kubectl_upgrade.planfile.targets import awaiting_deletion, left_behind

    names = tuple(dict.fromkeys((*left_behind(plan), *awaiting_deletion(plan))))
    if names:
        yield f"kubelets that this plan does not upgrade: {some_of(names, 10)}"


def print_summary(plan: Plan, history: History) -> None:
    """Print the summary of a real run."""
    run = history.journal.run[:8]
    _print_run(plan, history, run, f"{plan.cluster.name} is at {plan.cluster.to}")
    if not plan.is_maintenance:
        if others := list(_not_touched(history.neighbours)):
            notify("\n".join(("\nNot upgraded:", *others)))
        notify(
            f"\nIf an installer manages this cluster, set its version to {plan.cluster.to.bare} before it runs again "
            "(for example, kube_version of kubespray or versions.kubernetes of KubeOne)."
        )
    notify("\nNext:")
    notify(f"  kubectl get nodes   # all Ready at {plan.cluster.to}?")
    notify(f"  kubectl upgrade-cp report {run} -o html > {run}.html")
    for line in ("", *result_lines(plan, history)):
        notify(line)


def print_rehearsal_result(plan: Plan, history: History) -> None:
    """Print the summary of a rehearsal."""
    _print_run(plan, history, "RUN", f"the simulated cluster ended at {plan.cluster.to}")
    for line in result_lines(plan, history, rehearsal=True):
        notify(line)


def result_lines(plan: Plan, history: History, *, rehearsal: bool = False) -> Iterator[str]:
    """The end of a summary: skipped trials, excuses, and the outcome. The last line refers to the first two."""
    from kubectl_upgrade.report.excuses import excuse_lines, health_excuses, health_verdict
    from kubectl_upgrade.report.skipped_trials import in_rehearsal, skipped_trials

    skipped = skipped_trials(history.not_tried)
    if rehearsal:
        skipped = in_rehearsal(skipped)
    yield from (f"warning: {one}" for one in skipped)
    if excuses := health_excuses(history.health):
        yield "Exceptions, which did not stop the run:"
        yield from (f"  {line}" for line in excuse_lines(excuses, _LISTED_EXCUSES))
    steps = ", ".join(dict.fromkeys(one.step for one in skipped))
    outcome = f"{_work_done(plan, history)} {health_verdict(history.health)}"
    yield f"{outcome} Skipped: {steps} (see above)." if skipped else outcome


def _work_done(plan: Plan, history: History) -> str:
    """The number of nodes, and the duration."""
    from kubectl_upgrade.planfile.targets import node_targets

    verb = {"upgrade": "Upgraded", "rollback": "Rolled back", "maintenance": "Maintained"}[plan.purpose]
    planned = {target.name for target in node_targets(plan)}
    finished = len(history.nodes_done(plan) & planned)
    nodes = (f"{finished} of " if finished < len(planned) else "") + several(len(planned), "node")
    rollouts = _finished_rollouts(plan, history)
    took = duration(history.total_seconds)
    took = f"; this client took the run over and worked for {took}" if history.shared else f" in {took}"
    return f"{verb} {nodes}{rollouts}{took}."


def _finished_rollouts(plan: Plan, history: History) -> str:
    """Count the MachineDeployments and topologies whose Machines were replaced, as in ` and 1 of 2 groups`."""
    from kubectl_upgrade.planfile.targets import awaiting_deletion, left_behind, rolled_out, stage_targets
    from kubectl_upgrade.steps.base import Managed

    planned = {one.target.name for one in stage_targets(plan) if isinstance(one.target, Managed)}
    behind = {*left_behind(plan), *awaiting_deletion(plan)}
    members = (entry for hop in plan.hops for entry in rolled_out(plan, hop) if entry.topology)
    owners = {(entry.namespace, entry.owner) for entry in members if Managed.of(entry).name in behind}
    behind |= {Managed.of(c).name for c in plan.cluster_topologies if (c.namespace, f"Cluster/{c.name}") in owners}
    finished = len((history.nodes_done(plan) & planned) - behind)
    part = f"{finished} of " if finished < len(planned) else ""
    return f" and {part}{several(len(planned), 'group')} of Machines" if planned else ""


def _print_run(plan: Plan, history: History, run: str, where: str) -> None:
    """Print the times of the nodes, the availability of the API, and what remains on the cluster."""
    from kubectl_upgrade.engine.on_nodes.backups import kept_backups
    from kubectl_upgrade.report.availability import availability_lines
    from kubectl_upgrade.report.figures import times_of

    for line in (
        *time_lines(times_of(history), get_terminal_size().columns),
        *availability_lines(history),
    ):
        notify(line)
    backups = list(kept_backups(plan, history, run))
    kept = " except its backups" if backups else ""
    notify(f"\n{where}; all locks, labels, cordons and files of this run were removed{kept}")
    for line in (*left_behind_lines(plan), *backups):
        notify(line)


def _not_touched(neighbours: UnmanagedAddOns | None) -> Iterator[str]:
    from kubectl_upgrade.report.figures import NOT_UPGRADED, other_add_ons

    if neighbours is None:
        yield f"  {NOT_UPGRADED}: they could not be listed"
        return
    for kind, found in other_add_ons(neighbours):
        yield from wrapped(f"  {kind:<18}", "\n".join(found), sys.stderr)


def time_lines(times: dict[str, NodeTimes], width: int) -> Iterator[str]:
    """A table of the slowest targets and their times, without empty columns. A narrow terminal shows fewer columns."""
    slowest = sorted(times, key=lambda name: times[name].total, reverse=True)[:_LISTED_NODES]
    first = max(map(len, ("seconds", *slowest)))
    used = [name for name in _COLUMNS if name == "total" or any(getattr(times[node], name) for node in slowest)]
    columns = used[: max(1, (width - first) // _CELL)]
    yield ""
    yield "Time spent on each kind of work:"
    yield f"{'seconds':<{first}}" + "".join(f"{column:>{_CELL}}" for column in columns)
    for name in sorted(slowest, key=natural):
        yield f"{name:<{first}}" + "".join(f"{getattr(times[name], column):>{_CELL}.1f}" for column in columns)
    if len(times) > _LISTED_NODES:
        mean = sum(node.total for node in times.values()) / len(times)
        yield f"{len(times) - _LISTED_NODES} faster not shown; the mean over all targets is {duration(mean)}"
