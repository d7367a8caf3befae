"""At the end of a run, finds the workers that its plan has excluded, or that have joined since."""

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.read import read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import AccessError, PreflightError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planner.plan_again import plan_again
from kubectl_upgrade.text.formatting import some_of


async def record_unplanned_workers(run: Run) -> None:
    """Name the workers that still run an older kubelet because they are not in the plan."""
    if run.plan.is_maintenance:
        return
    planned_uids = {node.uid for pool in run.plan.pools for node in pool.nodes}
    try:
        nodes = await run.api(lambda: read_nodes(run.world.cluster))
        workers = [node for node in nodes if not node.control_plane and not node.windows]
        outdated = [node for node in workers if node.uid not in planned_uids and node.kubelet < run.plan.cluster.to]
        # The node of a Cluster API Machine is upgraded by its controller, so a new plan would not help it.
        owned = objects_of_cluster(await read_machines(run.world.cluster), nodes).owners if outdated else {}
    except AccessError, PreflightError:
        return  # not worth a failure: the plan is done
    if outdated:
        await run.history.record(journal_event.UnplannedWorkers(nodes=[node.name for node in outdated]))
    joined = [f"{node.name} ({node.kubelet})" for node in outdated if node.name not in owned]
    if joined:
        advice = f"to upgrade them: {plan_again(run.plan, reached=run.plan.cluster.to, all_workers=True)}"
        run.note(f"not in the plan, so not upgraded: {some_of(joined)}; {advice}")
    machines = [f"{node.name} ({node.kubelet}, {owned[node.name].owner})" for node in outdated if node.name in owned]
    if machines:
        run.note(f"warning: these Machines were not replaced, and still run an older kubelet: {some_of(machines)}")
