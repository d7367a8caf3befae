"""Finds out what a run is doing: from the API server and the nodes, or from the nodes alone if it is down.

A run leaves three traces: its *lock*, a Lease in the cluster; its *fence*, a file on each node that it works on; and
its *journal*, on the operator's machine. Start reading at `status_of`.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from math import inf

from kubectl_upgrade.engine.preflight.examine import require_planned_cluster
from kubectl_upgrade.engine.resume.evidence import phase_without_plan
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.api_reachable import STATUS_SECONDS, unknown_nodes
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.retry import retry_api, unanswered
from kubectl_upgrade.facts.gather import MANY_WORKERS, sample
from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH, emulation
from kubectl_upgrade.facts.nodes import read_node, read_nodes
from kubectl_upgrade.facts.pods.read import read_static_pods
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.cluster.kubeadm_config import LONGEST_EMULATION
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import AccessError, ApiError
from kubectl_upgrade.model.facts import HostFacts, StaticPod
from kubectl_upgrade.model.names import CORDON_ANNOTATION, NAMESPACE, REPAIR_RUN_SUFFIX, RUN_LABEL
from kubectl_upgrade.model.run.node_records import RunRecord, UnitRecord
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import image_version
from kubectl_upgrade.operations.down_now import DownNow, DownWorkloads
from kubectl_upgrade.operations.status_answer import Answer, Evidence, answer_of
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.planfile.summary.node_versions import NodeVersions, node_versions, planned_versions
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.hooks import MOMENTS
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.world import Cluster, KnownRun, Machine, World

_ALL_NODES_SECONDS = 60
_FACTS = ("run", "last-output")


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatus:
    """One node that a run holds or works on."""

    name: str
    said: str
    """`no answer: …` if ssh cannot connect, else empty"""
    run: str
    """run id in its fence, empty when there is none"""
    ready: bool | None
    """None if the API server is down"""
    cordoned_by_run: bool
    working: bool
    """has the label of a run, and its turn has started"""
    prepared: bool = False
    """has the label of a run, but is still waiting for its turn"""
    action: str
    """the newest action with its arguments, empty if none has started"""
    state: str
    """of that action: `running`, `exited 1`, `interrupted`"""
    since: str
    """when it was started, by the node's clock"""
    output: tuple[str, ...]
    """its last lines"""
    doing: str = ""
    """what the run does there without an action that could be seen: a hook runs, or the node reboots"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """The run that holds the cluster, if there is one, and its nodes."""

    answer: Answer
    api: str
    """`answers`, or why it does not"""
    run: str
    """run id; empty if no run is in progress"""
    epoch: int
    who: str
    since: str
    step: str
    """target that the run is working on, according to the lock: `hop/stage/target`, with the step while a hook runs or
    the node reboots
    """
    ending: str
    plan: str
    """digest"""
    ours: bool
    """this machine can resume the run"""
    nodes: tuple[NodeStatus, ...]
    next: str
    """the answer's advice in one line"""
    versions: tuple[NodeVersions, ...] = ()
    """of all nodes; empty if the API server is down"""
    down: tuple[DownNow, ...] | None = None
    """None without a run, before its first change, and if that cannot be determined"""
    first_step: FirstStep | None = None
    """set while an upgrade in two steps waits for its second one"""
    campaign: str = ""
    """name of the campaign that the run belongs to"""
    state: str = ""
    """in a campaign: `running`, `waiting`, `paused`, `failed`, or `manual` after an operator has taken over"""
    approval: str = ""
    """the value of --approve with which the campaign continues"""


@dataclass(frozen=True, slots=True, kw_only=True)
class FirstStep:
    """Control planes run a new version but still behave as an earlier minor."""

    runs: str
    behaves_as: str
    since: str
    """start of the first step; empty if no run recorded it, as after an abort or a change by hand"""
    until: str
    """the upgrade should be made final, or be rolled back, by then"""


@dataclass(slots=True)
class ShownNodes:
    """Lets a repeated status read only the Nodes that it shows, because a list of all Nodes is expensive."""

    cluster: dict[str, NodeObject] = field(default_factory=dict)
    """every Node, as it was last read"""
    workloads: DownWorkloads = field(default_factory=DownWorkloads)
    _names: frozenset[str] = frozenset()
    _listed_at: float = -inf

    async def read(self, world: World, *, has_run: bool) -> tuple[NodeObject, ...]:
        """At least the Nodes that have a run's label, and those that were shown last."""
        now = world.clock.monotonic()
        if not has_run or now - self._listed_at >= _ALL_NODES_SECONDS:
            nodes, self._listed_at = await read_nodes(world.cluster), now
            self.cluster.clear()
        else:
            labelled = await read_nodes(world.cluster, RUN_LABEL)
            others = [
                await read_node(world.cluster, name) for name in sorted(self._names - {node.name for node in labelled})
            ]
            nodes = tuple(sorted((*labelled, *filter(None, others)), key=lambda node: node.name))
        self.cluster |= {node.name: node for node in nodes}
        self._names = frozenset(node.name for node in nodes if _is_relevant(node))
        return nodes


async def status_of(world: World, plan: Plan | None = None, shown: ShownNodes | None = None, file: str = "") -> Status:
    """Ask the API server, then the nodes. If it is down, the nodes come from `plan`, or from this machine's unfinished
    run. `file`: the path of `plan`, for the advice.

    AccessError if nothing answers, or if this machine does not know which nodes to ask.
    """
    known = [run for run in await world.state.unfinished() if not run.run.endswith(REPAIR_RUN_SUFFIX)]
    held: lock.Holder | None = None
    nodes: tuple[NodeObject, ...] = ()
    pods: tuple[StaticPod, ...] = ()
    shown = shown or ShownNodes()
    api = "answers"
    emulating: FirstStep | None = None
    try:
        held = await retry_api(world.clock, lambda: lock.holder(world.cluster), STATUS_SECONDS)
        nodes = await shown.read(world, has_run=held is not None)
        uid = (await world.cluster.get(NAMESPACE))["metadata"]["uid"]
        if plan is not None:
            require_planned_cluster(plan, uid)
        known = [run for run in known if run.cluster_uid == uid]
        machines = [Machine(n.name, n.internal_ip) for n in nodes if n.internal_ip and _is_relevant(n)]
        pods = await read_static_pods(world.cluster)
        emulating = await _first_step(world.cluster, pods)
    except ApiError as error:
        if plan is None and not known and not unanswered(error) and not error.starting:
            raise  # it answers, but refuses this identity
        api = error.message
        machines = _machines(plan or _known_plan(known, api), known)
    hosts = await probe_hosts(world.nodes, machines, _FACTS)
    if api != "answers" and all(isinstance(host, Unknown) for host in hosts.values()):
        raise AccessError(f"neither the API nor any control plane answers: {api}", fix="check the network and nodes")
    if api == "answers" and held is None and not _fences(hosts):
        hosts |= await _left_on_workers(world, nodes)
    objects = {node.name: node for node in nodes}
    fences = _fences(hosts)
    run = held.run if held is not None else min((fence.run for fence in fences), default="")
    open_steps = _open_steps(held, [known_run for known_run in known if known_run.run == run])
    statuses = tuple(_node(name, host, objects.get(name), open_steps.get(name, "")) for name, host in hosts.items())
    if plan is not None and held is not None and held.plan != digest(plan):
        file, plan = "", None
    journal = _own_journal(run, known, held, fences)
    evidence = Evidence(run=run, api_answers=api == "answers", held=held, journal=journal, file=file)
    status = replace(await _status(world, api, statuses, evidence), first_step=emulating)
    if api != "answers":
        return status
    plan = plan or evidence.plan
    planned = planned_versions(plan, {}) if plan and held and not held.ending else {}
    down = await shown.workloads.read(world, run, journal) if held else None
    return replace(status, versions=node_versions(shown.cluster.values(), pods, planned), down=down)


async def status_from_fences(world: World, machines: Sequence[Machine], file: str = "") -> Status:
    """The status of a repair, which has no Lease."""
    api = "answers"
    try:
        await asyncio.wait_for(world.cluster.get(NAMESPACE), STATUS_SECONDS)
    except (AccessError, TimeoutError) as error:
        api = str(error) or f"no response within {STATUS_SECONDS} s"
    hosts = await probe_hosts(world.nodes, machines, _FACTS)
    reasons = [host.reason for host in hosts.values() if isinstance(host, Unknown)]
    if len(reasons) == len(hosts):
        raise AccessError(f"no node of the repair answers: {reasons[0]}", fix="check the network and nodes")
    fences = _fences(hosts)
    run = max((fence.run for fence in fences), key=lambda run: run.endswith(REPAIR_RUN_SUFFIX), default="")
    journal = _own_journal(run, await world.state.unfinished(), None, fences)
    evidence = Evidence(run=run, api_answers=api == "answers", held=None, journal=journal, file=file)
    return await _status(world, api, tuple(_node(name, host, None, "") for name, host in hosts.items()), evidence)


async def _left_on_workers(world: World, nodes: Sequence[NodeObject]) -> dict[str, Maybe[HostFacts]]:
    """Find the workers that still have the fence of an ended run. In a large cluster, only a sample is asked."""
    workers = [n for n in nodes if not n.control_plane and not n.windows and n.internal_ip]
    asked = workers if len(workers) <= MANY_WORKERS else sample(workers)
    hosts = await probe_hosts(world.nodes, [Machine(node.name, node.internal_ip) for node in asked], _FACTS)
    return {name: host for name, host in hosts.items() if _fences({name: host})}


def _fences(hosts: Mapping[str, Maybe[HostFacts]]) -> list[RunRecord]:
    """Return the records of the nodes that some run has fenced."""
    records = [host.run for host in hosts.values() if isinstance(host, HostFacts)]
    return [record for record in records if isinstance(record, RunRecord) and record.run]


def _own_journal(
    run: str, known: Sequence[KnownRun], held: lock.Holder | None, fences: Sequence[RunRecord]
) -> JournalState | None:
    """The local journal of the run, unless the lock or a fence shows that another client has taken it over."""
    own = next((known_run for known_run in known if known_run.run == run), None)
    if own is None or (held is not None and held.nonce_hash != lock.hash_nonce(own.nonce)):
        return None
    past, owner = JournalState.of(own.entries), lock.owner(own.nonce)
    taken = any(fence.run == run and fence.epoch >= past.epoch and fence.owner != owner for fence in fences)
    return None if taken else past


def _is_relevant(node: NodeObject) -> bool:
    """Whether `status` shows this node: it is a control plane, or a run has labelled or cordoned it."""
    return node.control_plane or RUN_LABEL in node.labels or CORDON_ANNOTATION in node.annotations


def _known_plan(known: Sequence[KnownRun], api: str) -> Plan:
    """Return the plan of this machine's only unfinished run, or raise an error. `api` is why the API is unavailable."""
    plans = [plan for run in known if (plan := JournalState.of(run.entries).plan)]
    if len(plans) != 1:
        raise unknown_nodes(api, len(plans))
    return load_unchecked(plans[0].encode(), "the run's plan")


def _machines(plan: Plan, known: Sequence[KnownRun]) -> list[Machine]:
    """Control planes, and workers that are in progress according to the journal."""
    names = {node.name for node in plan.control_planes}
    names.update(*(JournalState.of(run.entries).in_progress for run in known))
    return [Machine(target.name, target.address) for target in node_targets(plan) if target.name in names]


def _open_steps(held: lock.Holder | None, own: Sequence[KnownRun]) -> dict[str, str]:
    """Name of a node → the step that the run has begun there, as far as the lock or its journal names one."""
    steps = [held.step] if held is not None else []
    for run in own:
        steps += JournalState.of(run.entries).steps_open
    return {step_id.target: step_id.step for step_id in StepId.among(steps)}


def _doing(step: str, *, answers: bool) -> str:
    """Describe a step that has no action to show, which is a hook or a reboot. Returns "" for any other."""
    if step in {moment.NAME for moment in MOMENTS}:
        return f"at the hook {step}, which runs on the operator's machine"
    if step in STEPS and issubclass(STEPS[step], RebootStep) and not answers:
        return "is rebooting"
    return ""


def _node(name: str, host: Maybe[HostFacts], node: NodeObject | None, step: str) -> NodeStatus:
    record = host if isinstance(host, Unknown) else host.run
    output = host if isinstance(host, Unknown) else host.last_output
    unit = _newest(record) if isinstance(record, RunRecord) else None
    if isinstance(record, Unknown):
        newest_action = None
    elif unit and unit.action:
        newest_action = unit.action[0]
    else:
        newest_action = ""
    prepared = node is not None and phase_without_plan(node, newest_action) is Phase.PREPARED
    return NodeStatus(
        name=name,
        said=f"no answer: {record.reason}" if isinstance(record, Unknown) else "",
        run=record.run if isinstance(record, RunRecord) else "",
        ready=node.ready if node is not None else None,
        cordoned_by_run=node is not None and node.cordoned and CORDON_ANNOTATION in node.annotations,
        working=node is not None and RUN_LABEL in node.labels and not prepared,
        prepared=prepared,
        action=" ".join(unit.action) if unit is not None else "",
        state=_state(unit) if unit is not None else "",
        since=datetime.fromtimestamp(unit.started, UTC).isoformat(timespec="seconds") if unit is not None else "",
        output=() if isinstance(output, Unknown) else output,
        doing=_doing(step, answers=not isinstance(record, Unknown)),
    )


def _newest(record: RunRecord) -> UnitRecord | None:
    """The running unit, else the one that was started last."""
    return max(record.units, key=lambda unit: (unit.state == "running", unit.started), default=None)


def _state(unit: UnitRecord) -> str:
    return f"exited {unit.exit_code}" if unit.state == "exited" else unit.state


async def _status(world: World, api: str, nodes: tuple[NodeStatus, ...], evidence: Evidence) -> Status:
    answer, held = await answer_of(world, evidence), evidence.held
    campaign = held.campaign if held is not None else None
    return Status(
        answer=answer,
        api=api,
        run=evidence.run,
        epoch=held.epoch if held is not None else 0,
        who=held.who if held is not None else "",
        since=held.since if held is not None else "",
        step=held.step if held is not None else "",
        ending=held.ending if held is not None else "",
        plan=held.plan if held is not None else "",
        ours=evidence.journal is not None,
        nodes=nodes,
        next="; ".join(answer.advice),
        campaign=campaign.name if campaign is not None else "",
        state=campaign.state if campaign is not None else "",
        approval=campaign.approval if campaign is not None else "",
    )


async def _first_step(cluster: Cluster, static_pods: Sequence[StaticPod]) -> FirstStep | None:
    """Read it from the API servers' arguments. None if no API server emulates an earlier minor."""
    pods = [pod for pod in static_pods if pod.component == "kube-apiserver" and pod.emulated]
    if not pods:
        return None
    since = emulation(await cluster.get(PATH)).since
    until = (datetime.fromisoformat(since) + LONGEST_EMULATION).isoformat(timespec="seconds") if since else ""
    return FirstStep(runs=str(image_version(pods[0].image)), behaves_as=pods[0].emulated, since=since, until=until)
