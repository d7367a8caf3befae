"""The conditions for starting a hop, a stage or a node. Gates are not steps, so a plan cannot omit them."""

from __future__ import annotations

from collections.abc import Sequence

from kubectl_upgrade.checks.other_upgrades import mark_of_others
from kubectl_upgrade.engine.gates.drain_gate import is_cordoned_by_run, is_drained, require_drain_limit
from kubectl_upgrade.engine.gates.health_gate import note_target_starts, require_health_before
from kubectl_upgrade.engine.gates.node_records import NodeRecords
from kubectl_upgrade.engine.gates.settling import has_just_settled
from kubectl_upgrade.engine.gates.upgraded_workers import require_healthy_workers
from kubectl_upgrade.engine.gates.windows import require_worker_window
from kubectl_upgrade.engine.on_nodes.recorded_progress import has_started_action
from kubectl_upgrade.engine.run_state.history import preparing_stages
from kubectl_upgrade.engine.run_state.retry import GOOD_ANSWERS, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node, read_nodes
from kubectl_upgrade.facts.pods import read_static_pods
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import PreflightError, StepError, UpgradeError
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RUN_LABEL
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.quorum import apiserver_problem, etcd_problem, external_etcd_problem, survives_one_stop
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG, Version, image_version
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Managed, Worker, machine
from kubectl_upgrade.world import World

_CAPACITY_SECONDS = 300
_CAPACITY_POLL_SECONDS = 2.0
# etcd members recover within seconds after a kubelet restart; longer means that something is wrong
_SETTLE_SECONDS = 60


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
    if not behind or _has_begun(run, hop) or any(v.minors_above(hop.to) >= 0 for v in await _apiserver_versions(run)):
        return
    raise PreflightError(
        f"cannot start the upgrade to {hop.to}, because it would leave kubelets more than {KUBELET_MAY_LAG} minor "
        f"versions behind: {some_of([f'{node.name} ({node.kubelet})' for node in behind])}",
        fix=f"upgrade them to v{hop.to.major}.{hop.to.minor - KUBELET_MAY_LAG} or later, or remove these nodes from "
        "the cluster, then run apply again; the previous hop is complete",
    )


def _has_begun(run: Run, hop: Hop) -> bool:
    preparing = preparing_stages(run.plan)
    return any(one.stage_id not in preparing for one in run.history.begun_in(hop))


async def _apiserver_versions(run: Run) -> set[Version]:
    """Versions of the running API servers."""
    pods = await run.api(lambda: read_static_pods(run.world.cluster))
    versions = (image_version(pod.image) for pod in pods if pod.component == "kube-apiserver")
    return {version for version in versions if version is not None}


async def has_passed_gate(run: Run, stage_target: StageTarget) -> bool:
    """Whether an earlier apply has started the target. A control plane that has only prepared does not count, because
    its gate would then skip the checks of its own etcd member and of workloads.
    """
    _, stage, target = stage_target
    begun = run.history.has_begun(stage_target)
    if not (begun and stage.prepare_ahead and isinstance(target, ControlPlane)) or run.history.had_turn(stage_target):
        return begun
    node = await run.api(lambda: read_node(run.world.cluster, target.name))
    if node is not None and is_cordoned_by_run(node, run.short_id):
        return True
    return await has_started_action(run, stage_target, stage.steps_in_turn)


async def pass_gate(run: Run, stage_target: StageTarget, *, begun: bool) -> None:
    """Wait until the target may be changed, or raise an error with the reason. Preparation stages have no gate.

    `begun` means that this run has already started the target.
    """
    if not stage_target.stage.is_harmless:
        await _wait_at_gate(run, stage_target, begun=begun)
    note_target_starts(run)


async def _wait_at_gate(run: Run, stage_target: StageTarget, *, begun: bool) -> None:
    hop, stage, target = stage_target
    if isinstance(target, ControlPlane):
        # a control plane that an earlier apply left half done has to be finished before its pods can recover
        if not (begun and await _is_in_process(run, target)):
            await require_health_before(run, target)
        settled = has_just_settled(run)
        short_run_id = run.short_id
        await control_plane_may_stop(
            run.world, run.plan, target.name, short_run_id=short_run_id, begun=begun, settled=settled
        )
    elif isinstance(target, Worker):
        await _worker_may_begin(run, hop, stage, target, begun=begun)
    elif isinstance(target, Managed) and not begun:
        await require_health_before(run, target)


async def _is_in_process(run: Run, target: ControlPlane) -> bool:
    node = await run.api(lambda: read_node(run.world.cluster, target.name))
    return node is not None and node.labels.get(RUN_LABEL) == run.short_id


async def control_plane_may_stop(  # noqa: PLR0913 - the node, and the state of the run
    world: World, plan: Plan, name: str, *, short_run_id: str, begun: bool, api: bool = True, settled: bool = False
) -> None:
    """Raise StepError unless etcd and the other control planes will keep working while this node is down.

    Cordons of the run `short_run_id` are ignored. `begun` means that the run has already started this node, so its etcd
    member may be down. Pass `api=False` while the API server is down, to only query the nodes. `settled` means that a
    wait for etcd and the API servers has just succeeded, so one successful check is enough.
    """
    members = len(plan.control_planes)
    stacked = plan.cluster_configuration.etcd == "stacked"
    if stacked and members > 1 and not survives_one_stop(members, members):
        raise StepError(
            f"an etcd cluster of {members} members loses its quorum when one member stops",
            fix="add a control plane to get an odd number of members, then create a new plan",
            resumable=False,
        )
    asked = [machine(node) for node in plan.control_planes if not (begun and node.name == name)]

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
    await until(world.clock, what, _SETTLE_SECONDS, missing, at_first=1 if settled else GOOD_ANSWERS)


async def _others_problem(world: World, plan: Plan, name: str, short_run_id: str) -> str | None:
    """Describe a problem with the other control planes, or return None.

    A cordon or label that is not from this run is the earliest sign that someone else is about to stop a node.
    """
    for entry in plan.control_planes:
        # read the few control planes by name: a cluster may have thousands of Nodes
        node = await read_node(world.cluster, entry.name)
        if node is None or node.uid != entry.uid:
            return f"the plan's Node {entry.name} no longer exists"
        marked = mark_of_others(node, short_run_id) if "no-upgrade-in-process" not in _waived(plan) else None
        if marked:
            return f"{entry.name} {marked}"
        if entry.name == name:
            continue
        if not node.ready:
            return f"{entry.name} is not Ready"
        if node.cordoned and not entry.cordoned and node.annotations.get(CORDON_ANNOTATION) != short_run_id:
            return (
                f"{entry.name} was cordoned after the plan was created: find out why, then run `kubectl uncordon "
                f"{entry.name}`"
            )
    return None


async def _worker_may_begin(run: Run, hop: Hop, stage: Stage, worker: Worker, *, begun: bool) -> None:
    """Wait until the worker may start. Raises StoppedError or StepError if it may not.

    A worker that is already drained is finished even outside the window, because it cannot run pods until then.
    """
    emptied = begun and await is_drained(run, hop, stage, worker)
    if not emptied:
        require_worker_window(run, hop, stage)
        require_drain_limit(run, hop, stage)
        await require_healthy_workers(run, hop, stage, worker)
    await wait_for_capacity(run, worker, stage, begun=begun)
    if not emptied:
        # the wait for capacity may have taken a long time
        require_worker_window(run, hop, stage)


async def may_prepare_ahead(run: Run, stage_target: StageTarget) -> bool:
    """Whether a node may prepare before its turn. If its gate is likely to reject it, it is left unchanged."""
    hop, stage, worker = stage_target
    if not stage.prepare_ahead or str(stage_target) in run.history.targets_done:
        return False
    if await has_passed_gate(run, stage_target):
        return False
    if not isinstance(worker, Worker):
        return True  # the gate of the first control plane has just checked all of them
    try:
        nodes = await run.node_list.fresh()
        require_worker_window(run, hop, stage, turns=2)
        require_drain_limit(run, hop, stage)
        _require_nobody_else(run, worker, nodes)
    except UpgradeError:
        return False
    return any(node.uid == worker.uid and node.ready for node in nodes)


async def wait_for_capacity(run: Run, worker: Worker, stage: Stage, *, begun: bool) -> None:
    """Wait until the pool's maxUnavailable allows another node to go down, then add this one to `run.working_on`.

    A node counts as unavailable if it is not Ready for any reason, or if this run could not finish it.
    Raises StepError if such nodes use up the limit for too long, or if someone else is upgrading this node.

    A `begun` worker that is still unavailable may continue regardless of other nodes that this run left cordoned,
    because finishing it may make it available again. If it was uncordoned in the meantime, it counts as a new one.
    """
    world, working_on = run.world, run.working_on
    max_unavailable = stage.most_unavailable(len(worker.pool.nodes))
    while True:
        run.raise_if_stopped(f"{worker.name} was not started")
        found = await run.api(run.node_list.fresh)
        _require_nobody_else(run, worker, found)
        down = _down(run, worker, found, begun=begun)
        if len(down) >= max_unavailable:
            run.notify_once(
                f"not starting more workers of pool {worker.pool.name}: "
                f"{_missing_capacity(down, worker, max_unavailable)}"
            )

            async def missing_capacity() -> str | None:
                run.raise_if_stopped(f"{worker.name} was not started")
                found = await run.api(run.node_list.fresh)
                return _missing_capacity(_down(run, worker, found, begun=begun), worker, max_unavailable)

            await until(
                world.clock, f"enough available nodes in pool {worker.pool.name}", _CAPACITY_SECONDS, missing_capacity
            )
            continue
        if len(down) + len(working_on) < max_unavailable:
            working_on.add(worker.name)
            return
        await world.clock.sleep(_CAPACITY_POLL_SECONDS)


def _missing_capacity(down: Sequence[str], worker: Worker, max_unavailable: int) -> str | None:
    if len(down) < max_unavailable:
        return None
    return (
        f"{len(down)} of its {len(worker.pool.nodes)} nodes {'is' if len(down) == 1 else 'are'} not Ready or left "
        f"unfinished by this run ({', '.join(down[:5])}), and maxUnavailable is {max_unavailable}: repair them, or "
        "delete their Nodes if the machines no longer exist"
    )


def _require_nobody_else(run: Run, worker: Worker, found: Sequence[NodeObject]) -> None:
    """Raise StepError if someone else is upgrading the worker, or has upgraded it beyond the target version."""
    newer = [node for node in found if node.uid == worker.uid and node.kubelet > run.plan.highest]
    if newer:
        raise StepError(
            f"{worker.name} is at {newer[0].kubelet}, which is newer than the target version",
            fix="create a new plan",
            resumable=False,
        )
    if "no-upgrade-in-process" in _waived(run.plan):
        return
    for node in found:
        marked = mark_of_others(node, run.short_id) if node.uid == worker.uid else None
        if marked:
            raise StepError(
                f"{node.name} {marked}",
                fix="wait for that upgrade to finish, or remove its leftover labels, then run apply again",
            )


def _down(run: Run, worker: Worker, nodes: Sequence[NodeObject], *, begun: bool) -> list[str]:
    """Names of the pool's nodes that are down, except those that this run is working on."""
    short_run_id = run.short_id
    begun = begun and is_down(run, worker, nodes)
    excused = run.working_on | ({worker.name} if begun else set())
    unrecovered = run.state(NodeRecords).recovering
    down = (
        node
        for node in nodes
        if not node.ready or (not begun and (is_cordoned_by_run(node, short_run_id) or node.name in unrecovered))
    )
    pool = worker.pool.name
    return [node.name for node in down if run.pool_of.get(node.uid) == pool and node.name not in excused]


def is_down(run: Run, worker: Worker, nodes: Sequence[NodeObject]) -> bool:
    """Is the worker not Ready, or cordoned by this run?"""
    return any(node.uid == worker.uid and (not node.ready or is_cordoned_by_run(node, run.short_id)) for node in nodes)


def _waived(plan: Plan) -> frozenset[str]:
    return frozenset(waiver.check for waiver in plan.waivers)
