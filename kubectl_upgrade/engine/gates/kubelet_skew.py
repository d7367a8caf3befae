"""The condition for starting a hop: it leaves no kubelet too many minor versions behind."""

from kubectl_upgrade.engine.run_state.history import non_disruptive_stages
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.read import read_apiserver_versions
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG
from kubectl_upgrade.planfile.plan import Hop
from kubectl_upgrade.text.formatting import some_of


async def require_supported_kubelets(run: Run, hop: Hop) -> None:
    """Raise PreflightError if the hop would leave a kubelet too many minor versions behind.

    This can happen to workers that were skipped or that joined during the run; the plan upgrades all others in time.
    kubeadm would also refuse, but only after packages were changed. A hop that has already started continues, because
    stopping halfway would be worse.
    """
    if hop is run.plan.hops[0]:
        return  # the check version-skew covers the first hop
    cluster = run.world.cluster
    nodes = await run.api(lambda: read_nodes(cluster))
    behind = [
        node
        for node in nodes
        # ignore nodes that are down and not in the plan
        if hop.to.minors_above(node.kubelet) > KUBELET_MAY_LAG and (node.ready or node.uid in run.pool_of)
    ]
    if not behind or _has_begun(run, hop):
        return
    if any(server.minors_above(hop.to) >= 0 for server in await run.api(lambda: read_apiserver_versions(cluster))):
        return
    raise PreflightError(
        f"cannot start the upgrade to {hop.to}, because it would leave kubelets more than {KUBELET_MAY_LAG} minor "
        f"versions behind: {some_of([f'{node.name} ({node.kubelet})' for node in behind])}",
        fix=f"upgrade them to v{hop.to.major}.{hop.to.minor - KUBELET_MAY_LAG} or later, or remove these nodes from "
        "the cluster, then run apply again; the previous hop is complete",
    )


def _has_begun(run: Run, hop: Hop) -> bool:
    non_disruptive = non_disruptive_stages(run.plan)
    return any(target.stage_id not in non_disruptive for target in run.history.begun_in(hop))
