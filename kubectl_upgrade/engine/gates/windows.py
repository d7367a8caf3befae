"""Holds workers and control planes until they are expected to finish within their maintenance window.

Each worker is judged alone. The consecutive stages that change the control planes, a *sequence*, are judged as a whole.
An *extension* is the time that a node's pods may add to its timeouts.
"""

from datetime import datetime

from kubectl_upgrade.engine.gates.timeout_extensions import allowance, declared_extension
from kubectl_upgrade.engine.remote.fences import run_records
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import WindowClosedError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.sequences import StageSequence, sequence_of, window_seconds_needed
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.draining.drain import DrainNode


def require_window_for_new_run(plan: Plan, pause_after: str, now: datetime) -> None:
    """Raise WindowClosedError if a new run would only get as far as its downloads.

    It must not even start: a run takes over the downloads and trial results of `prepare`, and deletes them at its end.
    """
    for hop in plan.hops[:1]:
        for stage in hop.stages:
            sequence = sequence_of(hop, stage, [node.name for node in plan.control_planes])
            if stage.window and (sequence or stage.works_on_pool):
                seconds = window_seconds_needed(stage, sequence)
                needs = f"the control planes need {seconds} s" if sequence else f"a node needs {seconds} s"
                if error := _does_not_fit(now, hop, stage, seconds, needs):
                    error.add_note("Nothing was changed or locked. To download in advance, use `prepare`.")
                    raise error
                return
            if stage.changes_targets or stage.after or pause_after in {stage.stage, str(hop.id_of(stage))}:
                return


def require_worker_window(run: Run, hop: Hop, stage: Stage, turns: int = 1, *, extension: int = 0) -> None:
    """Raise WindowClosedError unless `turns` workers, one at a time, are expected to finish within the window."""
    if stage.window is None:
        return
    seconds, basis = _expected_seconds(run, hop, stage)
    drain_timeout = sum(drain.timeout_seconds for drain in stage.steps_of(DrainNode))
    # `plan` has only made sure that the window is as long as `longest_seconds`
    usual = min(seconds + drain_timeout, stage.longest_seconds)
    if extension:
        basis += ", plus the time that this node's pods declare"
    # the slowest node may have had an extension too
    needed = usual + allowance(stage.window, usual, max(seconds - usual, 0) + extension)
    needs = f"a node needs {needed:.0f} s ({basis})"
    if error := _does_not_fit(run.world.clock.now(), hop, stage, (turns - 1) * seconds + needed, needs):
        raise error


async def require_control_plane_window(run: Run, hop: Hop, stage: Stage) -> None:
    """Raise WindowClosedError unless the rest of the stage's sequence is expected to finish within the window.

    Once a control plane has been drained or changed, the sequence is finished at any time. Waiting would leave the
    cluster with a drained control plane, or with API servers of different versions behind one address.
    """
    sequence = sequence_of(hop, stage, [node.name for node in run.plan.control_planes]) if stage.window else None
    if sequence is None or stage.window is None:
        return
    nodes = [(changing, node.name) for changing in sequence.changing for node in targets_of(run.plan, hop, changing)]
    extension = sum([await declared_extension(run, changing, name) for changing, name in nodes])
    seconds = sequence.seconds_from(stage) + allowance(
        stage.window, sequence.seconds_from(sequence.stages[0]), extension
    )
    error = _does_not_fit(run.world.clock.now(), hop, stage, seconds, f"the control planes need {seconds} s")
    if error is not None and not await _has_started(run, hop, sequence):
        raise error


async def _has_started(run: Run, hop: Hop, sequence: StageSequence) -> bool:
    """Whether the sequence has already drained or changed a control plane.

    This asks the nodes too, because a client that has taken the run over lacks the journal.
    """
    targets = [
        StageTarget(hop, stage, node) for stage in sequence.changing for node in targets_of(run.plan, hop, stage)
    ]
    if Phase.DONE in map(Traces.of(run).phase, targets):
        return True
    hosts = {name: HostFacts(run=record) for name, record in (await run_records(run.world, run.plan)).items()}
    traces = Traces.of(run).add(await run.api(run.node_list.fresh), hosts)
    return any(traces.phase(target) >= Phase.DISRUPTED for target in targets)


def _does_not_fit(now: datetime, hop: Hop, stage: Stage, seconds: float, needs: str) -> WindowClosedError | None:
    """Return the error to raise if the window is closed or closes within `seconds`, or else None.

    `needs` is the part of its message that explains the estimate.
    """
    window = stage.window
    closes = window.closes(now) if window is not None else None
    if window is None or (closes is not None and (closes - now).total_seconds() >= seconds):
        return None
    opens = window.opens(now)
    when = f"{opens:%a %Y-%m-%d %H:%M} {window.zone}"
    why = "is not open" if closes is None else f"closes in {(closes - now).total_seconds():.0f} s, but {needs}"
    message = f"{hop.id_of(stage)}: the window {window} {why}; it opens again on {when}"
    return WindowClosedError(message, f"run apply again at that time ({when}) to continue", opens)


def _expected_seconds(run: Run, hop: Hop, stage: Stage) -> tuple[float, str]:
    """Estimate how long a node of the stage takes, and describe the basis of the estimate.

    This is the time of the slowest node so far, in this stage or else in the hop's other worker stages. Until a node
    has finished, it is the sum of the stage's timeouts plus a few minutes.
    """
    alike = [other for other in hop.stages if other.works_on_pool]
    for stages in ([stage], alike):
        times = [run.history.slowest.get(str(hop.id_of(candidate)), 0.0) for candidate in stages]
        if any(times):
            plus_drain = ", plus the drain timeout" if stage.steps_of(DrainNode) else ""
            return max(times), f"the time of the slowest node so far{plus_drain}"
    return stage.longest_seconds, (
        "no node has finished yet, so this is its drain, reboot and hook timeouts plus 5 minutes"
    )
