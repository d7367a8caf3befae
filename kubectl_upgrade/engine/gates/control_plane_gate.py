"""The condition for stopping a control plane node: etcd and the other API servers keep working without it."""

from kubectl_upgrade.checks.earlier_runs.other_upgrades import mark_of_others
from kubectl_upgrade.decisions.quorum import apiserver_problem, etcd_problem, external_etcd_problem, survives_one_stop
from kubectl_upgrade.engine.run_state.retry import GOOD_ANSWERS, until
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import StepError, awaiting
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.world import World

# etcd members recover within seconds after a kubelet restart; longer means that something is wrong
_SETTLE_SECONDS = 60


async def control_plane_may_stop(  # noqa: PLR0913 - the node, and the state of the run
    world: World,
    plan: Plan,
    name: str,
    *,
    short_run_id: str,
    disrupted: bool,
    api: bool = True,
    just_verified: bool = False,
) -> None:
    """Raise StepError unless etcd and the other control planes will keep working while this node is down.

    Cordons of the run `short_run_id` are ignored. The etcd member of a `disrupted` node may be down already. Pass
    `api=False` while the API server is down, to only query the nodes. `just_verified` means that a wait for etcd and
    the API servers has just succeeded, so one successful check is enough.
    """
    members = len(plan.control_planes)
    stacked = plan.cluster_configuration.etcd == "stacked"
    if stacked and members > 1 and not survives_one_stop(members, members):
        raise StepError(
            f"an etcd cluster of {members} members loses its quorum when one member stops",
            fix="add a control plane to get an odd number of members, then create a new plan",
            resumable=False,
        )
    asked = [machine(node) for node in plan.control_planes if not (disrupted and node.name == name)]

    async def missing() -> str | None:
        hosts = await probe_hosts(world.nodes, asked, ("etcd" if stacked else "external-etcd", "apiserver"))
        problem = (
            etcd_problem(hosts, members, stopped=members - len(asked)) if stacked else external_etcd_problem(hosts)
        )
        # a single control plane takes the API server down with it
        if not problem and members > 1:
            problem = apiserver_problem({other: host for other, host in hosts.items() if other != name})
            if not problem and api:
                problem = await _others_problem(world, plan, name, short_run_id)
        return problem

    what = f"a healthy control plane before changing {name}"
    with awaiting(lambda: Awaited(nodes=[node.name for node in asked])):
        await until(world.clock, what, _SETTLE_SECONDS, missing, at_first=1 if just_verified else GOOD_ANSWERS)


async def _others_problem(world: World, plan: Plan, name: str, short_run_id: str) -> str | None:
    """Describe a problem with the other control planes, or return None.

    A cordon or label that is not from this run is the earliest sign that someone else is about to stop a node.
    """
    for entry in plan.control_planes:
        # read the few control planes by name: a cluster may have thousands of Nodes
        node = await read_node(world.cluster, entry.name)
        if node is None or node.uid != entry.uid:
            return f"the plan's Node {entry.name} no longer exists"
        marked = mark_of_others(node, short_run_id) if not plan.waives("no-upgrade-in-process") else None
        if marked:
            return f"{entry.name} {marked}"
        if entry.name == name:
            continue
        if not node.ready:
            return f"{entry.name} is not Ready"
        if node.cordoned and not entry.cordoned and not node.is_cordoned_by(short_run_id):
            return (
                f"{entry.name} was cordoned after the plan was created: find out why, then run `kubectl uncordon "
                f"{entry.name}`"
            )
    return None
