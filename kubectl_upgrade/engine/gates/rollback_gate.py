"""The condition for rolling back control planes: no kubelet may be newer than an API server."""

from collections.abc import Sequence

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.facts import HostFacts, Kubeadm
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.components.control_plane import RestoreControlPlane
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Machine


async def require_older_kubelets(run: Run, hop: Hop, stage: Stage) -> None:
    """Raise StepError if the stage would start to roll back etcd or a control plane while a kubelet is newer.

    This can happen to a worker that was skipped, was left for later, or joined during the run. An installed kubelet
    that is not running yet also counts, because the next restart starts it. Nodes that are down and not in the plan are
    ignored.
    """
    subjects = {str(StageTarget(hop, stage, target)) for target in targets_of(run.plan, hop, stage)}
    if subjects & run.history.targets_begun:
        return
    nodes = await run.api(lambda: read_nodes(run.world.cluster))
    # a control plane that is restored in one restart rolls back its own kubelet at the same time
    together = any(stage.steps_of(RestoreControlPlane) for stage in hop.stages)
    relevant = [node for node in nodes if not (together and node.control_plane)]
    above = [
        node for node in relevant if node.kubelet.minors_above(hop.to) > 0 and (node.ready or node.uid in run.pool_of)
    ]
    newer = [f"{node.name} ({node.kubelet})" for node in above]
    planned = [node for node in relevant if node.ready and (node.control_plane or node.uid in run.pool_of)]
    newer = newer or await _newer_on_disk(run, hop, planned)
    if newer:
        joined = some_of([node.name for node in above if not node.control_plane and node.uid not in run.pool_of])
        again = "`kubectl upgrade-cp abort`, then create a new plan"
        raise StepError(
            f"control planes cannot be rolled back to {hop.to} while kubelets are newer: {some_of(newer)}",
            fix=f"{joined} joined after the plan was created: run {again}"
            if joined
            else f"run apply again without --only to retry the skipped workers; if that does not help, run {again}",
        )


async def _newer_on_disk(run: Run, hop: Hop, nodes: Sequence[NodeObject]) -> list[str]:
    """List the reachable nodes whose next restart would start a kubelet of a newer minor version."""
    hosts = await probe_hosts(run.world.nodes, [Machine(node.name, node.internal_ip) for node in nodes], ("kubeadm",))
    installed = {name: host.kubeadm for name, host in hosts.items() if isinstance(host, HostFacts)}
    return [
        f"{name} ({kubeadm.kubelet} is installed)"
        for name, kubeadm in installed.items()
        if isinstance(kubeadm, Kubeadm) and kubeadm.kubelet is not None and kubeadm.kubelet.minors_above(hop.to) > 0
    ]
