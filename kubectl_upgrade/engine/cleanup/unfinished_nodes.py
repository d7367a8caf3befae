"""Handles the nodes that a run does not finish: they cannot be drained, leave the cluster, or stay cordoned."""

from kubectl_upgrade.engine.resume.past_actions import PastActions
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.facts.nodes import node_object
from kubectl_upgrade.model.errors import AccessError, NodeSkippedError, NotFoundError, StepError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.targets import Target, Worker
from kubectl_upgrade.steps.traits import restarts_kubelet
from kubectl_upgrade.text.formatting import some_of

LEFT, REPLACED = "has left the cluster", "was replaced after the plan was created"
# how long to retry when asking the API whether a failed worker still exists
_LEFT_SECONDS = 30


async def skip_node(run: Run, past: PastActions, skipped: NodeSkippedError) -> None:
    """Remove the run's label and record why the node was skipped. The next apply retries it.

    Raises StepError if the node is partly upgraded: a user uncordoned it, and its new pods cannot be evicted.
    """
    hop, stage, target = past.stage_target
    first = next(one for one in stage.steps if isinstance(one.step, DrainNode) or restarts_kubelet(one.step))
    acted = [planned.name for planned in past.actions_after(first) if past.has_acted(planned)]
    if acted:
        done = f"{target.name} is partly upgraded ({', '.join(acted)} done)"
        raise StepError(f"{done}, so it cannot be skipped: {skipped}", fix=skipped.fix) from skipped
    context = step_context(run, target, StepId(str(hop.to), stage.stage, target.name, ""))
    await run.api(lambda: UnmarkNode().run(context))
    await run.history.record(journal_event.TargetSkipped(str(past.stage_target), message=str(skipped)))
    run.note(f"{target.name} is skipped: {skipped}")


async def reason_to_leave_out(run: Run, target: Target) -> str:
    """Why a failed worker is no longer part of the run: it was deleted, replaced or upgraded further. Else empty."""
    if not isinstance(target, Worker):
        return ""
    path = f"/api/v1/nodes/{target.name}"
    try:
        node = node_object(await run.api(lambda: run.world.cluster.get(path), _LEFT_SECONDS))
    except NotFoundError:
        return LEFT
    except AccessError, KeyError, ValueError:
        return ""  # the first error matters more
    if node.uid != target.uid:
        return REPLACED
    if node.kubelet > run.plan.highest:
        return f"is now at {node.kubelet}, which is newer than the target version"
    return ""


def note_drained(run: Run) -> None:
    """List the nodes that this stop leaves drained: they run no workloads until somebody continues."""
    done = run.history.steps_done
    drained = []
    for stage_target in stage_targets(run.plan):
        if str(stage_target) in run.history.targets_done:
            continue  # such as a worker that has left the cluster
        ids = {type(planned.step): str(stage_target.id_of(planned)) for planned in stage_target.stage.steps}
        if ids.get(DrainNode) in done and ids.get(UncordonNode) not in done:
            drained.append(stage_target.target.name)
    if drained:
        run.note(f"these drained nodes stay cordoned until you run apply again or abort: {some_of(drained)}")
