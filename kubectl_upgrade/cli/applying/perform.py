"""Checks the cluster, asks for confirmation, and runs a plan, for `apply` and `rehearse`."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import ask
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.text.formatting import some_of

if TYPE_CHECKING:
    from kubectl_upgrade.checks import CheckResult
    from kubectl_upgrade.engine.preflight.take_over import FoundRun
    from kubectl_upgrade.engine.ready_plan import ReadyPlan
    from kubectl_upgrade.engine.run_state.events import Estimate
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world import World


async def perform(
    world: World,
    plan: Plan,
    apply_options: ApplyOptions,
    *,
    confirm: bool,
    take_over: str = "",
    shown: Sequence[CheckResult] = (),
) -> History:
    """Check the cluster, ask for confirmation, and run the plan. The findings in `shown` are not printed again."""
    from kubectl_upgrade.engine.apply import execute
    from kubectl_upgrade.engine.ready_plan import preflight

    ready = await preflight(world, plan, take_over, apply_options.campaign, apply_options.command)
    try:
        if ready.examined is not None:
            print_check_results([result for result in ready.examined.check_results if result not in shown])
            for note in ready.examined.notes:
                notify(f"  note  {note}")
        if ready.takeover is not None:
            notify(f"taking over run {ready.takeover.run[:8]}{_held_by(ready.takeover)}")
        if ready.journal is not None:
            notify(f"continuing run {ready.journal.run[:8]}")
        expected = await _estimate(world, ready)
        if confirm and not await _confirmed(confirmation(ready, world.context, expected, apply_options.limits)):
            raise StoppedError("not confirmed; nothing was changed", resumable=False)
        return await execute(world, ready, replace(apply_options, estimate=None if ready.ending else expected))
    finally:
        if ready.journal is not None:
            await ready.journal.close()  # it locks the state directory; closing it twice is harmless


async def _estimate(world: World, ready: ReadyPlan) -> Estimate:
    """Estimate what is left of the run. A resumed run also learns from its own steps."""
    from kubectl_upgrade.engine.run_state.history import JournalState
    from kubectl_upgrade.review.estimate import estimate

    this_run = await ready.journal.entries() if ready.journal else ()
    previous_run = await world.state.last_run(ready.plan.cluster.uid)
    pace, done_on_nodes = (ready.examined.pace, ready.examined.finished) if ready.examined else (None, ())
    done = {*JournalState.of(this_run).targets_done, *done_on_nodes}
    return estimate(ready.plan, pace, (*previous_run, *this_run), done)


def _held_by(other_run: FoundRun) -> str:
    """Say who started the run, so that nobody takes it over from a colleague who is still working."""
    holder = other_run.holder
    if holder is None:
        return ", found by its fences on the nodes"
    last_step = f", last step {holder.step}" if holder.step else ""
    return f", started by {holder.who} at {holder.since}{last_step}"


async def _confirmed(lines: Iterable[str]) -> bool:
    notify("\n".join(lines))
    return await ask("Type `yes` to continue: ") == "yes"


def confirmation(ready: ReadyPlan, context: str, expected: Estimate, limits: Limits) -> Iterator[str]:
    """What the operator reads before typing `yes`."""
    from kubectl_upgrade.planfile.summary.overview import node_counts
    from kubectl_upgrade.planfile.summary.pool_overview import window_row
    from kubectl_upgrade.review.plan_warnings.risks import risks

    plan = ready.plan
    name = f"{plan.cluster.name} (context {context})" if context else plan.cluster.name
    versions = " to ".join(map(str, plan.version_path))
    action_by_purpose = {
        "upgrade": f"upgrades {name} from {versions}",
        "rollback": f"rolls back {name} from {versions}",
        "maintenance": f"maintains the nodes of {name}, and Kubernetes stays at {versions}",
    }
    yield f"\nThis {action_by_purpose[plan.purpose]}: {node_counts(plan)}; {expected.line}."
    if ready.examined is not None:
        yield from (f"  {group}" for group in ready.examined.versions)
    if window := window_row(plan):
        yield f"Maintenance window: {window}. Outside it, apply stops instead of waiting."
    if limits.only:
        yield f"Of the workers, this command changes only {some_of(sorted(limits.only))}."
    if limits.pause_after:
        yield f"This command stops after the stage {limits.pause_after}."
    for risk in risks(plan):
        yield f"warning: {risk}"
