"""Starts, resumes, takes over and aborts a repair.

A repair cannot rely on the API, so its only lock is its *fence*, a file on each node. Its *journal* is on this machine.
`leads` is what is known about the cluster before any node is contacted; a new diagnosis starts from it.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from hashlib import sha256

from kubectl_upgrade.engine.remote.fences import available_run_records
from kubectl_upgrade.engine.remote.inspect import inspect
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import ApplyOptions
from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError, UpgradeError, UsageError
from kubectl_upgrade.model.names import PLAN_REPAIR, REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import last_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.read import document_of
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.execution.drift import leads_of, require_same_diagnosis
from kubectl_upgrade.repair.execution.outcome import has_uncovered_etcd_fault
from kubectl_upgrade.repair.execution.run import RepairRun
from kubectl_upgrade.repair.execution.stages import Stages
from kubectl_upgrade.repair.plans.order import targets_of
from kubectl_upgrade.repair.plans.plan import HOP, RepairNode, RepairPlan
from kubectl_upgrade.repair.plans.plan_file import repair_plan, write_repair
from kubectl_upgrade.repair.plans.steps import LAST_STEP, RENEWING_STEPS, Call, action_of
from kubectl_upgrade.world import World


async def apply_repair(
    world: World, plan: RepairPlan, leads: Leads, options: ApplyOptions, *, take_over: str = ""
) -> dict[str, str]:
    """Run what is left of the plan, and return the error of each API server that then rejects a write.

    After an error, the fences stay only if the cluster has been changed.
    """
    leads = leads_of(plan, leads)
    options.stop.finishes_step = True
    run = await (_take_over(world, plan, options, take_over) if take_over else _resume(world, plan, options))
    if run is None or digest(run.plan) != digest(plan):
        unfinished = run
        try:
            await require_same_diagnosis(world, plan, leads)
            if unfinished:
                unfinished.note(f"ending the unfinished repair {unfinished.fence.run[:8]}, which has another plan")
                await unfinished.end(unfinished.history.ending or "aborted")
        finally:
            if unfinished:
                await unfinished.history.journal.close()
        start = sha256(f"{options.who} {world.clock.now()}".encode()).hexdigest()[:8]
        run = await _open(world, plan, options, start + run_suffix(plan))
        return await _in_journal(run, lambda new: _execute(new, leads, diagnosed=True))
    return await _in_journal(run, lambda resumed: _continue(resumed, leads))


async def abort_repair(world: World, plan: RepairPlan, options: ApplyOptions, wanted: str = "") -> None:
    """Remove a repair's fences. Control planes that it has stopped stay stopped, because only a repair can start them
    safely. `wanted`: a run that another machine has started.
    """
    run = await (_take_over(world, plan, options, wanted) if wanted else _resume(world, plan, options))
    if run is None:
        raise UsageError(
            "this machine has no unfinished repair of this cluster",
            fix="`kubectl upgrade-cp status PLAN` shows whether another machine has started one",
        )
    await _in_journal(run, lambda ending: ending.end(ending.history.ending or "aborted"))


def stored_plan(text: str) -> RepairPlan:
    """The plan in a repair's journal."""
    return repair_plan(document_of(text.encode(), "the run's plan"), "the run's plan", checked=False)


def run_suffix(plan: RepairPlan) -> str:
    """Return the end of a repair's run ID. It has the plan's digest, so that a fence shows which plan is running."""
    return digest(plan)[-12:] + REPAIR_RUN_SUFFIX


async def _open(world: World, plan: RepairPlan, options: ApplyOptions, run_id: str) -> RepairRun:
    journal = await world.state.adopt(plan.cluster.uid, run_id, digest(plan))
    return RepairRun(world, plan, await History.load(journal, world.clock), options)


async def _resume(world: World, plan: RepairPlan, options: ApplyOptions) -> RepairRun | None:
    """Open this machine's unfinished repair of the cluster, with the plan that it was started with."""
    journal = await world.state.resume(plan.cluster.uid)
    if journal is None:
        return None
    history = await History.load(journal, world.clock)
    if journal.digest != digest(plan) and not history.plan:  # it was killed before it had fenced a node
        await journal.close()
        return None
    return RepairRun(world, plan if journal.digest == digest(plan) else stored_plan(history.plan), history, options)


async def _take_over(world: World, plan: RepairPlan, options: ApplyOptions, wanted: str) -> RepairRun:
    """Continue from this machine the repair whose ID begins with `wanted`, as the nodes' fences identify it."""
    records = (await available_run_records(world, [node.machine for node in plan.nodes.values()])).values()
    fences = [record for record in records if record.run.startswith(wanted) and record.run.endswith(REPAIR_RUN_SUFFIX)]
    if len({fence.run for fence in fences}) != 1:
        raise UsageError(
            f"the reachable nodes are not held by a repair {wanted}", fix="see `kubectl upgrade-cp status PLAN`"
        )
    if options.stop.command == "apply" and not fences[0].run.endswith(run_suffix(plan)):
        raise PlanError(
            f"the repair {wanted} was started with another plan",
            fix=f"pass that plan, or end the repair first: kubectl upgrade-cp abort --run {wanted} PLAN",
        )
    run = await _open(world, plan, options, fences[0].run)
    await run.history.record(
        journal_event.TakesOver(str(1 + max(run.history.epoch, *(fence.epoch for fence in fences))))
    )
    options.note_run_acquired()
    return run


async def _in_journal[T](run: RepairRun, work: Callable[[RepairRun], Awaitable[T]]) -> T:
    """Do the `work`, record its start and any error in the run's journal, and close the journal."""
    history, cluster = run.history, run.plan.cluster
    try:
        await history.record(run.options.begin_event())
        if not history.digest:
            await history.record(
                journal_event.RunBegins(
                    digest(run.plan), plan=write_repair(run.plan), cluster=cluster.name, to=str(cluster.version)
                )
            )
        return await work(run)
    except UpgradeError as error:
        with suppress(UpgradeError):  # the first error matters more
            await history.record(run.options.end_event(error, run.world.clock.now()))
        raise
    finally:
        await history.journal.close()


async def _continue(run: RepairRun, leads: Leads) -> dict[str, str]:
    """Resume an unfinished repair. If it had already begun to end, finish ending it instead."""
    run.note(f"continuing the repair {run.fence.run[:8]}")
    if not (ending := run.history.ending):
        await run_limited(run.load_record, run.plan.control_planes)
        # All control planes are fenced before the first step. One that is not has lost its records, so steps that it
        # has done would run again.
        if not run.changed_earlier() or all(record.run == run.fence.run for record in run.records.values()):
            return await _execute(run, leads, diagnosed=False)
    await run.end(ending or "aborted")
    if ending != "done":
        fix = f"to see whether anything still needs a repair: {PLAN_REPAIR}"
        raise StoppedError("this repair was already ending, and has now ended", fix, resumable=False)
    return await _recorded_write_errors(run)


async def _execute(run: RepairRun, leads: Leads, *, diagnosed: bool) -> dict[str, str]:
    """Fence the control planes, run the stages, and return the errors of the final test of writes, by node.

    Unless the caller has just `diagnosed` the cluster, that is repeated first, as long as nothing has been changed.
    """
    nodes = run.plan.control_planes
    try:
        await run_limited(run.install_scripts, nodes)
        for node in nodes:  # in a fixed order, so that one of two clients gets them all
            await run.raise_fence(node)
        await run_limited(run.await_idle, nodes)
        if not diagnosed and not run.changed_earlier():
            await require_same_diagnosis(run.world, run.plan, leads)
        await _run_stages(run, leads)
        await _test_writes(run)
    except UpgradeError:
        if not run.changed_now and not run.changed_earlier():
            with suppress(UpgradeError):
                await run.close()
        raise
    await run.end("done")
    return await _recorded_write_errors(run)


async def _run_stages(run: RepairRun, leads: Leads) -> None:
    await _inspect_certificates(run)
    try:
        await Stages(run).run_all()
    except StepError:
        if not await has_uncovered_etcd_fault(run.world, run.plan, leads):
            raise
        run.note("the certificates are renewed, but etcd has another fault")
    await _inspect_certificates(run)


async def _inspect_certificates(run: RepairRun) -> None:
    """Record the state of the nodes that get new certificates. This is called before and after the stages."""
    stages = (stage for stage in run.plan.stages if RENEWING_STEPS.intersection(stage.steps))
    names = dict.fromkeys(name for stage in stages for name in targets_of(run.plan, stage, ""))
    await inspect(run.world.nodes, run.history, [run.plan.nodes[name].machine for name in names], is_repair=True)


async def _test_writes(run: RepairRun) -> None:
    """Test a write through each API server that should be running, and record the errors in the journal."""
    errors = {}

    async def test(node: RepairNode) -> None:
        try:
            await run.run_action(
                StepId(HOP, "result", node.name, LAST_STEP), action_of(LAST_STEP, Call(run.plan, node.name))
            )
        except StepError as error:
            errors[node.name] = error.message

    run.note("testing a write through each API server")
    stopped = run.plan.renewal.keep_stopped if run.plan.renewal and not run.plan.restore else ()
    await run_limited(test, [node for node in run.plan.control_planes if node.name not in stopped])
    await run.history.record(journal_event.WritesTested(errors=errors))


async def _recorded_write_errors(run: RepairRun) -> dict[str, str]:
    """Read the result of `_test_writes` from the journal, because an earlier client may have run that test."""
    tested = last_event(await run.history.journal.entries(), journal_event.WritesTested)
    return dict(tested.errors) if tested else {}
