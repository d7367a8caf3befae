"""Steps that label a node with the run ID, and remove that label."""

from kubectl_upgrade.model.names import EPOCH_ANNOTATION, RUN_LABEL
from kubectl_upgrade.steps.api_objects import change_node, read_node
from kubectl_upgrade.steps.base import Step, StepContext, step
from kubectl_upgrade.steps.effects import NODE, Effects, Site, api
from kubectl_upgrade.world import Json


@step(
    "label the node with the run ID",
    work="housekeeping",
    seconds=1,
    restarts=(),
    software="none",
    requires=None,
    changes=(),
    before_actions=True,
    runs_before_turn=True,
    undo="unmark-node removes the label",
)
class MarkNode(Step):
    """Label the node with this run. Other runs refuse to plan or apply while the label is there."""

    def effects(self, site: Site) -> Effects:
        yield api("patch", "nodes", NODE, "adds the label")

    async def done(self, context: StepContext) -> bool:
        node = await read_node(context)
        return bool(node["metadata"].get("labels", {}).get(RUN_LABEL) == context.short_run_id)

    async def run(self, context: StepContext) -> None:
        await change_node(context, lambda _: {"metadata": {"labels": {RUN_LABEL: context.short_run_id}}})


@step(
    "remove the run ID label", work="housekeeping", seconds=1, restarts=(), software="none", requires=None, changes=()
)
class UnmarkNode(Step):
    """Remove the label that mark-node set, and no other run's."""

    def effects(self, site: Site) -> Effects:
        yield api("patch", "nodes", NODE, "removes the label")

    async def done(self, context: StepContext) -> bool:
        return not _marks(await read_node(context), context.short_run_id)

    async def run(self, context: StepContext) -> None:
        def remove(node: Json) -> Json | None:
            marks = _marks(node, context.short_run_id)
            return {"metadata": {kind: dict.fromkeys(names) for kind, names in marks.items()}} if marks else None

        await change_node(context, remove)


def _marks(node: Json, short_run_id: str) -> dict[str, list[str]]:
    """Return this run's marks on the Node: its label, and the annotation that a take-over sets."""
    metadata = node["metadata"]
    marks: dict[str, list[str]] = {}
    if (metadata.get("labels") or {}).get(RUN_LABEL) == short_run_id:
        marks["labels"] = [RUN_LABEL]
    if (metadata.get("annotations") or {}).get(EPOCH_ANNOTATION, "").startswith(f"{short_run_id}-"):
        marks["annotations"] = [EPOCH_ANNOTATION]
    return marks
