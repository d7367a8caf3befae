"""What `prepare` shows of its stages, and of its result on the nodes."""

from dataclasses import replace

from kubectl_upgrade.cli.applying.new_plan_advice import with_plan_command
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.operations.prepare import Preparation, Prepared, stages_to_prepare
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.text.formatting import some_of


def with_prepared_stages(plan: Plan) -> Plan:
    """The plan with only the stages that `prepare` runs, so that the progress counts no others."""
    return replace(plan, hops=tuple(replace(hop, stages=tuple(stages_to_prepare(hop))) for hop in plan.hops[:1]))


def node_result(plan: Plan, name: str, node: Prepared) -> str:
    """Whether the node is ready, and what was tried on it."""
    if isinstance(node.error, StoppedError):
        return f"stopped {name}"
    if node.error is not None:
        return f"FAILED  {name}: {node.error.message}\n        -> {with_plan_command(plan, node.error)}"
    return "\n".join([f"ready   {name}", *(f"        {line}" for line in node.tried)])


def readiness(preparation: Preparation) -> str:
    """The last line if no node has failed. It warns if a trial or the forecast could not run."""
    plan, nodes = preparation.plan, preparation.found
    untested = [name for name, node in nodes.items() if Tag.NOT_TRIED.texts(node.tried)]
    skipped = [f"a trial on {some_of(untested)}"] if untested else []
    if any(forecast.skipped for forecast in preparation.forecasts):
        skipped.append("the drain forecast")
    ready = "the node is ready" if len(nodes) == 1 else f"all {len(nodes)} nodes are ready"
    warning = f"; warning: skipped {' and '.join(skipped)} (see above)" if skipped else ""
    return f"{ready} for {plan.hops[0].to if plan.hops else plan.cluster.to}{warning}"
