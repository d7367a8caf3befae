"""Protects the plan file of an unfinished run from being overwritten, and tells the user how to get that plan back.

A run can only be continued with its own plan. It is known from the cluster's lock (`held`), from this machine's state
directory (`known`), or from its *fences*, the files with which it reserves nodes.
"""

import asyncio
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.advice.continuing import commands_to_continue, where_the_plan_is
from kubectl_upgrade.cli.terminal.ended_runs import close_ended_run
from kubectl_upgrade.model.errors import ApiError, PlanError, UpgradeError, UsageError
from kubectl_upgrade.model.names import NAMESPACE, REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import last_event

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.lock import Holder
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.world import KnownRun, State, World


async def check_open_run(world: World, output: Path | None) -> str:
    """Return how to continue the cluster's unfinished run, or an empty string if it has none.

    Raises UsageError if `output` has the plan of that run, or of any unfinished run of this machine.
    """
    uid = (await world.cluster.get(NAMESPACE))["metadata"]["uid"]
    await close_ended_run(world)
    from kubectl_upgrade.engine.run_state import lock

    try:
        held = await lock.holder(world.cluster)
    except ApiError:  # planning needs no permission to read the lock, and a check finds the run's fences
        held = None
    known = await _unfinished(world.state)
    plan = _plan_in(output)
    if held is not None and held.run:
        advice = _advice_for_holder(held, known)
        if output is not None and plan is not None and _digest(plan) == held.plan:
            raise _refusal(output, held.run, _command_for(held, known))
    else:
        own = next((run for run in known if run.cluster_uid == uid and _begins(run)), None)
        advice = _advice_for_own(own.run, _recorded_command(own)) if own else ""
    _refuse_local_plan(output, plan, known)
    return advice


async def protect_from_repair(world: World, output: Path | None, ca_hash: str, fences: Collection[str]) -> None:
    """Like `check_open_run`, without the API. `fences`: the runs that have fenced nodes of the cluster with this CA."""
    from kubectl_upgrade.repair.execution.apply import run_suffix
    from kubectl_upgrade.repair.plans.plan import RepairPlan

    plan = _plan_in(output)
    if output is None or plan is None:
        return
    known = await _unfinished(world.state)
    _refuse_local_plan(output, plan, known)
    if plan.cluster.ca_hash != ca_hash:
        return
    for run in sorted(set(fences) - {known_run.run for known_run in known if _begins(known_run)}):
        if isinstance(plan, RepairPlan):
            if run.endswith(run_suffix(plan)):
                raise _refusal(output, run, ApplyCommand(take_over=run[:8]))
        elif not run.endswith(REPAIR_RUN_SUFFIX):
            # only the lock has the digest of an upgrade's plan
            raise UsageError(
                f"-o {output}: this file may be the plan of the unfinished run {run[:8]}, which needs it to continue",
                fix=f"write the repair plan to another file, such as -o {_another_file(output)}",
            )


@contextmanager
def offering_recorded_plans(typed: ApplyCommand | None) -> Iterator[None]:
    """If a plan file cannot be loaded and this machine has an unfinished run, add how to get that run's plan."""
    try:
        yield
    except (PlanError, UsageError) as error:
        from kubectl_upgrade.world.state.directory import DirectoryState, default_root

        lines = []
        for run in asyncio.run(_unfinished(DirectoryState(default_root()))):
            if begins := _begins(run):
                cluster = begins.cluster or run.cluster_uid
                lines.append(f"to continue the unfinished run {run.run[:8]} of {cluster}, apply its recorded plan:")
                lines[-1] += commands_to_continue(run.run, _recorded_command(run).with_choices_of(typed))
        if lines and error.fix:
            lines.append(f"for a new run: {error.fix}")
        error.fix = "\n      ".join(lines) or error.fix
        raise


async def _unfinished(state: State) -> Sequence[KnownRun]:
    try:
        return await state.unfinished()
    except UpgradeError:  # planning needs no state directory; `apply` reports what is wrong with it
        return ()


def _begins(run: KnownRun) -> journal_event.RunBegins | None:
    """The journal entry with the run's plan, whose `subject` is the plan's digest. None if it was never written."""
    return last_event(run.entries, journal_event.RunBegins)


def _plan_in(file: Path | None) -> Plan | RepairPlan | None:
    """The plan that writing to this file would destroy, if any."""
    if file is None or not file.is_file():
        return None
    from kubectl_upgrade.documents.limits import read_limited
    from kubectl_upgrade.repair.plans.plan_file import load_any

    try:
        return load_any(read_limited(file), str(file), checked=False)
    except OSError, PlanError:
        return None


def _digest(plan: Plan | RepairPlan) -> str:
    from kubectl_upgrade.planfile.plan import digest

    return digest(plan)


def _refuse_local_plan(output: Path | None, plan: Plan | RepairPlan | None, known: Sequence[KnownRun]) -> None:
    """Raise UsageError if `plan`, the current content of `output`, belongs to an unfinished run of this machine."""
    if output is None or plan is None:
        return
    for run in known:
        begins = _begins(run)
        if begins and begins.subject == _digest(plan):
            raise _refusal(output, run.run, _recorded_command(run))


def _refusal(output: Path, run: str, command: ApplyCommand) -> UsageError:
    when = "to continue that run"
    if command.take_over:
        when = "if the operator of that run cannot finish it, take it over"
    return UsageError(
        f"-o {output}: this file is the plan of the unfinished run {run[:8]}, so it was not overwritten",
        fix=f"{when}: {replace(command, file=str(output))}\n"
        f"      to write a new plan, name another file, such as -o {_another_file(output)}",
    )


def _another_file(output: Path) -> str:
    return quote(f"new-{output.name}")


def _own_run(held: Holder, known: Sequence[KnownRun]) -> KnownRun | None:
    """The local record of the run that holds the lock, if this machine has the secret to resume it; else None."""
    from kubectl_upgrade.engine.run_state.lock import hash_nonce

    return next((run for run in known if run.run == held.run and hash_nonce(run.nonce) == held.nonce_hash), None)


def _recorded_command(run: KnownRun) -> ApplyCommand:
    from kubectl_upgrade.engine.run_state.history import JournalState

    return JournalState.of(run.entries).last_apply.command


def _command_for(held: Holder, known: Sequence[KnownRun]) -> ApplyCommand:
    """The command that continues the run on this machine. It approves nothing, because the stop is not shown here."""
    own = _own_run(held, known)
    return replace(held.command_to_continue(_recorded_command(own) if own else None), approve=())


def _advice_for_own(run: str, command: ApplyCommand) -> str:
    return (
        f"run {run[:8]} is unfinished, and only its own plan can continue it. Apply that file again, or the recorded "
        f"copy:{commands_to_continue(run, command)}"
    )


def _advice_for_holder(held: Holder, known: Sequence[KnownRun]) -> str:
    recorded = any(run.run == held.run and _begins(run) for run in known)
    command = _command_for(held, known)
    if recorded and _own_run(held, known):
        return _advice_for_own(held.run, command)
    start = f"run {held.run[:8]} of {held.who} is unfinished. If nobody is working on it, continue it with its own plan"
    if recorded:
        return f"{start}:{commands_to_continue(held.run, command)}"
    return f"{start}: `{command}`; {where_the_plan_is(held.run)}"
