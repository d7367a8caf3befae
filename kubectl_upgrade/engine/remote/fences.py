"""Fences nodes, so that they accept actions (our scripts) from this run only.

The *fence* is a file on the node that names a run, its client and an *epoch*. A takeover raises the epoch, which shuts
out the previous client. The *lock* is the corresponding Lease in the cluster.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.advice.lost_nodes import abort_without
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.hosts.machine import identity
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.probe_hosts import probe_host, probe_hosts
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import (
    AccessError,
    ConflictError,
    LockedError,
    NodeUnreachableError,
    NotFoundError,
    StepError,
    UpgradeError,
)
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import CORDON_ANNOTATION, EPOCH_ANNOTATION, RUN_LABEL
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.steps.targets import NodeTarget, machine
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Fence, Machine, World


@dataclass(slots=True)
class _Fenced:
    """The nodes that this apply has fenced."""

    names: set[str] = field(default_factory=set)
    unused: set[str] = field(default_factory=set)
    """those on which none of our actions had run before"""


def is_fenced(run: Run, target: NodeTarget) -> bool:
    """Whether this apply has verified the node's identity and fenced it."""
    return target.name in run.state(_Fenced).names


def was_unused(run: Run, target: NodeTarget) -> bool:
    """Whether the node had no recorded actions when this apply fenced it."""
    return target.name in run.state(_Fenced).unused


async def fence_node(run: Run, target: NodeTarget) -> bool:
    """Upload our scripts to the node and fence it, once per apply.

    Returns True if this call fenced the node and none of our actions has ever run on it.
    """
    if is_fenced(run, target):
        return False
    clock, nodes, host_machine = run.world.clock, run.world.nodes, machine(target)
    await retry_ssh(clock, lambda: require_identity(run.world, host_machine, run.plan.cluster.ca_hash))
    await retry_ssh(clock, lambda: nodes.install(host_machine))
    unused = await retry_ssh(clock, lambda: nodes.raise_fence(host_machine, run.fence))
    run.state(_Fenced).names.add(target.name)
    if unused:
        run.state(_Fenced).unused.add(target.name)
    return unused


async def require_identity(world: World, host_machine: Machine, ca_hash: str) -> None:
    """Raise StepError unless the machine has the node's name and trusts the cluster's CA."""
    said = identity((await world.nodes.probe(host_machine, ("identity",)))["identity"])
    why = said.reason if isinstance(said, Unknown) else said.mismatch(host_machine.name, ca_hash)
    if why:
        raise StepError(
            f"the machine at {host_machine.address} cannot be identified as {host_machine.name}: {why}",
            fix=f"check the ssh configuration and the address of {host_machine.name}; nothing was uploaded to that "
            f"machine. Then try again; {abort_without(host_machine.name)}",
        )


async def remove_late_fence(run: Run, target: NodeTarget) -> None:
    """Remove a fence that this client set after another client had taken over or ended the run.

    No other client would remove it. The node only accepts the request from the owner of the fence, and keeps its
    records if actions have run on it.
    """
    record = await run_record(run, target)
    if isinstance(record, RunRecord) and not record.units:
        with suppress(UpgradeError):
            await run.world.nodes.release(machine(target), run.fence)


async def fence_control_planes(run: Run, without: frozenset[str] = frozenset()) -> None:
    """Fence all control planes except `without`. After a takeover, also fence the nodes that are in progress."""
    fenced = [node for node in run.plan.control_planes if node.name not in without]
    await run_limited(partial(fence_node, run), fenced)
    try:
        await run.api(lambda: lock.require(run.world.cluster, run.fence))
    except LockedError:
        await run_limited(partial(remove_late_fence, run), fenced)
        raise
    epoch = str(run.fence.epoch)
    if run.fence.epoch > 1 and epoch not in run.history.taken_over:
        nodes = await run.api(lambda: read_nodes(run.world.cluster))
        in_flight = {node.name: node for node in nodes if worked_on(node, run.short_id)}
        targets = [target for target in node_targets(run.plan) if target.name in in_flight]
        await run_limited(lambda target: _shut_out_old_client(run, target, in_flight[target.name], without), targets)
        await run.history.record(journal_event.TakenOver(epoch))


async def _shut_out_old_client(run: Run, target: NodeTarget, node: NodeObject, without: frozenset[str]) -> None:
    """Fence the node and update its Node object, so that the old client can no longer change either.

    A failure to fence is only reported: the lock also stops the old client, and the node's steps fence it later.
    """
    try:
        if target.name not in without:
            await fence_node(run, target)
    except NodeUnreachableError as error:
        run.note(f"{target.name} is unreachable and has not been fenced yet: {error.message}")
    except StepError as error:
        run.note(f"{target.name} is not fenced: {error.message}")
    await _annotate(run, node)


async def _annotate(run: Run, node: NodeObject) -> None:
    """Update the Node object, so that a patch which the old client has already prepared fails with 409."""
    said = {EPOCH_ANNOTATION: f"{run.short_id}-{run.fence.epoch}"}
    body = {"metadata": {"uid": node.uid, "annotations": said}}
    try:
        await run.api(lambda: run.cluster.patch(f"/api/v1/nodes/{node.name}", body))
    except NotFoundError, ConflictError:
        return  # it has left the cluster


async def fence_marked_nodes(run: Run, without: frozenset[str] = frozenset(), *, all_done: bool = False) -> None:
    """Before a run ends, find all nodes with its label, cordon or fence, record them in the journal, and fence them.

    The journal may be incomplete, so all nodes are probed except `without`. `all_done` means that the run has completed
    all its steps, so unreachable nodes are assumed to have its fence.
    """
    targets = node_targets(run.plan)
    hosts = await probe_hosts(run.world.nodes, [machine(t) for t in targets if t.name not in without], ("run",))
    nodes = await run.api(lambda: read_nodes(run.world.cluster))
    marked_names = {node.name for node in nodes if worked_on(node, run.short_id)}
    marked_names |= {name for name, host in hosts.items() if _fenced_by(host, run.fence.run)}
    marked_names |= {name for name, host in hosts.items() if all_done and isinstance(host, Unknown)}
    marked = [target for target in targets if target.name in marked_names]
    for target in marked:
        if target.name not in run.history.nodes_visited():
            await run.history.record(journal_event.Adopted(target.name))
    # a machine whose Node was deleted may have been reused for something else
    existing = {node.uid for node in nodes}
    reached = [t for t in marked if t.uid in existing and isinstance(hosts.get(t.name), HostFacts)]
    await run_limited(partial(fence_node, run), reached)
    unknown = [n.name for n in nodes if isinstance(hosts.get(n.name), Unknown) and n.name not in marked_names]
    if silent := sorted(set(unknown) - run.history.nodes_visited()):
        run.note(f"cannot reach {some_of(silent, 10)}: records of this run may remain there")


async def fence_workers_missing_from_journal(run: Run) -> None:
    """Call `fence_marked_nodes` for the workers that an incomplete journal lacks, so that the cleanup includes them.

    An earlier client may have finished a worker that was unreachable when this one took over. Its fence would block the
    next run.
    """
    targets, visited = node_targets(run.plan), run.history.nodes_visited()
    if run.history.is_complete or all(target.name in visited for target in targets):
        return
    existing = {node.uid for node in await run.api(lambda: read_nodes(run.world.cluster))}
    deleted = {target.name for target in targets if target.uid not in existing}
    await fence_marked_nodes(run, visited | deleted)


def worked_on(node: NodeObject, short_run_id: str) -> bool:
    """Does the Node have this run's label or cordon?"""
    return short_run_id in {node.labels.get(RUN_LABEL), node.annotations.get(CORDON_ANNOTATION)}


def _fenced_by(host: Maybe[HostFacts], run: str) -> bool:
    record = host.run if isinstance(host, HostFacts) else None
    return isinstance(record, RunRecord) and record.run == run


async def run_record(run: Run, target: NodeTarget) -> Maybe[RunRecord]:
    """Read the node's fence, and its records of the actions that have run on it."""
    return (await probe_host(run.world.nodes, machine(target), "run")).run


async def run_records(world: World, plan: Plan, without: frozenset[str] = frozenset()) -> Mapping[str, RunRecord]:
    """The records of runs on each control plane, by name. Raises AccessError if a control plane is unreachable."""
    return await read_run_records(world, [machine(node) for node in plan.control_planes if node.name not in without])


async def read_run_records(world: World, machines: Sequence[Machine]) -> Mapping[str, RunRecord]:
    """Read the fence and the actions of each machine, by name. Raises AccessError if one cannot be read."""
    hosts = await probe_hosts(world.nodes, machines, ("run",))
    records: dict[str, RunRecord] = {}
    for name, host in hosts.items():
        record = host if isinstance(host, Unknown) else host.run
        if isinstance(record, Unknown):
            raise AccessError(
                f"cannot determine which run has fenced {name}: {record.reason}",
                fix="every control plane must be reachable before a run can continue: repair it, then try again",
            )
        records[name] = record
    return records


async def available_run_records(world: World, machines: Sequence[Machine]) -> dict[str, RunRecord]:
    """The records of those machines on which they can be read, by name."""
    hosts = await probe_hosts(world.nodes, machines, ("run",))
    records = {name: host.run for name, host in hosts.items() if isinstance(host, HostFacts)}
    return {name: record for name, record in records.items() if isinstance(record, RunRecord)}


def all_fenced(records: Mapping[str, RunRecord], fence: Fence) -> bool:
    """Does every control plane have exactly this fence?"""
    mine = (fence.run, fence.epoch, fence.owner)
    return all((record.run, record.epoch, record.owner) == mine for record in records.values())
