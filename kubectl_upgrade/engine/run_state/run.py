"""One execution of a plan: the operator's options, and the state that all its targets share."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, cast

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import Campaign, CampaignState
from kubectl_upgrade.engine.run_state.control_plane_watch import ControlPlaneWatch
from kubectl_upgrade.engine.run_state.events import Estimate, Note, StepSays, StepWaits, Watch
from kubectl_upgrade.engine.run_state.guarded_cluster import GuardedCluster
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.last_apply import LastApply
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, retry_api, until
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import LockedError, StoppedError, UpgradeError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage, digest
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.steps.base import Act, Condition, StepContext
from kubectl_upgrade.steps.targets import Target, machine
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.last_replicas import LastReplicas
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.workloads.shared_reads import SharedReads
from kubectl_upgrade.world import Fence, Journal, Machine, World
from kubectl_upgrade.world.state.backup_directory import BackupDirectory


@dataclass(frozen=True, slots=True)
class Limits:
    """Where one apply stops. Without limits it runs the plan to its end."""

    pause_after: str = ""
    """stop after this stage: a name, for every hop that has it, or `hop/stage`"""
    only: frozenset[str] = frozenset()
    """upgrade only these workers and MachineDeployments, and leave the others for a later apply"""


@dataclass(slots=True)
class Stop:
    """A request to stop at the next safe point: between two steps. A trial or a forecast is ended at once."""

    reason: str = ""
    finishes_step: bool = False
    """the run has started: from now on it finishes the running step before it stops"""
    command: str = "apply"
    """the subcommand that continues after a stop"""
    sigterm_exits_143: bool = False
    """in a campaign, SIGTERM has an exit code of its own"""
    listeners: list[Callable[[], None]] = field(default_factory=list)
    """called on each request"""
    restarting: set[str] = field(default_factory=set)
    """the nodes whose restart has begun, until they are uncordoned"""
    _finishes_restarts: bool = False

    def ask(self, reason: str) -> None:
        """Request a stop. If there are several requests, the first reason is kept."""
        self.reason, self._finishes_restarts = self.reason or reason, False
        for listener in self.listeners:
            listener()

    def interrupt(self) -> str:
        """Handle the first Ctrl-C, and return what happens now. Unlike a failure, it lets `restarting` nodes finish."""
        self.ask("stopped on request")
        self._finishes_restarts = True
        if self.restarting:
            names = some_of(sorted(self.restarting))
            return f"the restart of {names} has begun: finishing it, up to any uncordon, and then stopping"
        return "stopping after the running step, or now if it is a trial or forecast"

    def applies_to(self, node: str) -> bool:
        """Whether the work on this node has to stop."""
        return bool(self.reason) and not (self._finishes_restarts and node in self.restarting)


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplyOptions:
    """Options of one apply."""

    who: str
    """the operator's name, as recorded in the lock"""
    watch: Watch
    """receives the engine's events"""
    stop: Stop
    limits: Limits = field(default_factory=Limits)
    backup_to: BackupDirectory | None = None
    """the local directory for copies of the backups"""
    ignored_workloads: frozenset[str] = frozenset()
    """names of workloads that neither the health gate nor a drain waits for"""
    campaign: Campaign | None = None
    tool: str = ""
    """the version and commit of this tool, as recorded in the journal"""
    estimate: Estimate | None = None
    """reported and recorded when the apply begins"""
    command: ApplyCommand | None = None
    """the arguments of this `apply`, which are only recorded for advice; None for an abort"""

    def begin_event(self) -> journal_event.ApplyBegins:
        """The journal's first entry for this client."""
        return journal_event.ApplyBegins(
            self.who,
            tool=self.tool,
            estimate=self.estimate.seconds if self.estimate else None,
            last_apply=LastApply(command=self.command.for_later()).encode() if self.command else None,
        )

    def note_run_acquired(self) -> None:
        """From now on, this machine can resume the run without a takeover."""
        if self.command:
            self.command.note_run_acquired()

    def end_event(self, error: UpgradeError, now: datetime) -> journal_event.ApplyEnds:
        """The journal's last entry for a client that exits with this error."""
        return journal_event.ApplyEnds(
            "stopped" if isinstance(error, StoppedError) else "failed",
            message=str(error),
            fix=error.fix,
            last_apply=LastApply.ended_by(error, self.command or ApplyCommand(), now).encode(),
        )


@dataclass(slots=True, kw_only=True)
class Run:
    """One execution of a plan. A feature keeps its own state in a class of its own: see `state`."""

    world: World
    plan: Plan
    fence: Fence
    history: History
    watch: Watch
    stop: Stop
    cordon_order: list[str] = field(default_factory=list)
    """nodes whose turn to be drained has come, until they are uncordoned"""
    working_on: set[str] = field(default_factory=set)
    """names of the workers in progress"""
    failed: set[str] = field(default_factory=set)
    """names of targets that have failed in this apply; they count towards maxFailures"""
    reported: set[str] = field(default_factory=set)
    """the messages that notify_once has already reported"""
    backup_to: BackupDirectory | None = None
    """the local directory for copies of the backups"""
    ignored_workloads: frozenset[str] = frozenset()
    """as in ApplyOptions"""
    campaign: CampaignState | None = None
    """the state of the campaign that this run belongs to, as last written to the lock"""
    stage: tuple[Hop, Stage] | None = None
    """the stage that this apply has reached"""
    failed_units: set[str] = field(default_factory=set)
    """systemd units whose failure this apply has reported"""
    clocks_ahead: Mapping[str, float] = field(default_factory=dict)
    """how many seconds each node's clock is ahead of this machine's; the key "" stands for the API servers"""
    has_readmission_findings: bool = False
    """pod-readmission has named pods in the plan or in this apply, so it is repeated before each kubelet's restart"""
    machines: Mapping[str, Machine] = field(init=False)
    """the plan's nodes by name"""
    health: HealthReader = field(init=False)
    control_plane_watch: ControlPlaneWatch = field(init=False)
    consent: Consent = field(init=False)
    replicas: LastReplicas = field(init=False)
    node_list: SharedList[tuple[NodeObject, ...]] = field(init=False)
    shared_reads: SharedReads = field(init=False)
    pool_of: Mapping[str, str] = field(init=False)
    """uid of a worker → name of its pool"""
    _states: dict[type, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        control_planes = [machine(node) for node in self.plan.control_planes]
        workers = [Machine(node.name, node.address) for pool in self.plan.pools for node in pool.nodes]
        self.machines = {node.name: node for node in (*workers, *control_planes)}
        self.health = HealthReader(
            world=self.world,
            short_run_id=self.short_id,
            control_planes=control_planes,
            notify=self.notify_once,
            machines=self.machines,
        )
        self.control_plane_watch = ControlPlaneWatch(self.world, self.history, control_planes, self.note)
        self.consent = self.plan.consent
        self.replicas = LastReplicas(self.health)
        self.node_list = SharedList(self.world.clock, lambda: read_nodes(self.world.cluster))
        self.shared_reads = SharedReads(self.health)
        self.pool_of = {node.uid: pool.name for pool in self.plan.pools for node in pool.nodes}

    @property
    def cluster(self) -> GuardedCluster:
        return GuardedCluster(self.world.cluster, self.fence)

    @property
    def out_of_service(self) -> list[str]:
        """The cordoned workers that this apply is still working on, oldest first."""
        return [name for name in self.cordon_order if name in self.working_on]

    @property
    def short_id(self) -> str:
        """The run's ID as it appears in labels, annotations and messages."""
        return self.fence.run[:8]

    async def api[T](self, call: Callable[[], Awaitable[T]], limit_seconds: float = API_PATIENCE_SECONDS) -> T:
        """Make an idempotent API call, and retry it while the API server is unavailable."""
        return await retry_api(self.world.clock, self.control_plane_watch.during(call), limit_seconds)

    def state[T](self, kind: type[T]) -> T:
        """What a feature remembers during this apply: the only instance of its class, created on first use."""
        if kind not in self._states:
            self._states[kind] = kind()
        return cast("T", self._states[kind])

    def note(self, line: str) -> None:
        """Report a message to the operator."""
        self.watch(Note(line))

    def raise_if_stopped(self, subject: str = "", node: str = "") -> None:
        """Raise StoppedError if a stop was requested. `subject` is the work that will not continue. Pass its `node` if
        that work may lie between a restart and the uncordon.
        """
        if self.stop.applies_to(node):
            why = f"{subject}: {self.stop.reason}" if subject else self.stop.reason
            raise StoppedError(why, fix="run apply again to continue")

    def notify_once(self, line: str) -> None:
        """Report a message, unless it was reported before."""
        if line not in self.reported:
            self.reported.add(line)
            self.note(line)


def step_context(
    run: Run,
    target: Target,
    step_id: StepId,
    act: Act | None = None,
    record: Callable[[str], None] = lambda _: None,
) -> StepContext:
    """The context of one step on one target. `act` runs the step's action; `record` adds lines to the report."""
    plan = run.plan

    async def wait(
        what: str, limit_seconds: int, condition: Condition, *, every_seconds: float = 1.0, conclusive: bool = False
    ) -> None:
        await until(
            run.world.clock,
            what,
            limit_seconds,
            run.control_plane_watch.during(condition, step_id),
            every_seconds=every_seconds,
            conclusive=conclusive,
            on_failure=lambda missing: run.watch(StepWaits(step_id, missing)),
        )

    return StepContext(
        configuration=plan.cluster_configuration,
        control_planes=plan.control_planes,
        machine_deployments=plan.machine_deployments,
        hop_ends=tuple(hop.to for hop in plan.hops),
        target=target,
        short_run_id=run.short_id,
        nodes=run.world.nodes,
        cluster=run.cluster,
        clock=run.world.clock,
        act=act or _no_action,
        until=wait,
        replicas=run.replicas,
        surge=plan.surge,
        consent=run.consent,
        journal=run.history.record,
        follows_other_node=lambda: target.name in run.out_of_service[1:],
        progress=lambda line: run.watch(StepSays(step_id, line)),
        notify=lambda line: run.note(f"{target.name}: {line}"),
        record=record,
    )


async def _no_action() -> str:
    raise TypeError("this step has no action")


async def open_run(world: World, plan: Plan, journal: Journal, apply_options: ApplyOptions, epoch: int = 0) -> Run:
    """Load the journal and create the Run. Takes neither lock nor fences. `epoch`: the new epoch of a takeover."""
    history = await History.load(journal, world.clock)
    if journal.damaged:
        apply_options.watch(Note(f"the journal was damaged; the unreadable part was saved in {journal.damaged}"))
    await history.record(apply_options.begin_event())
    if apply_options.estimate:
        apply_options.watch(apply_options.estimate)
    if not history.digest:
        await history.record(
            journal_event.RunBegins(digest(plan), plan=write(plan), cluster=plan.cluster.name, to=str(plan.cluster.to))
        )
    if epoch > history.epoch:
        await history.record(journal_event.TakesOver(str(epoch)))
    fence = Fence(journal.run, history.epoch, lock.owner(journal.nonce))
    return Run(
        world=world,
        plan=plan,
        fence=fence,
        history=history,
        watch=apply_options.watch,
        stop=apply_options.stop,
        backup_to=apply_options.backup_to,
        ignored_workloads=apply_options.ignored_workloads,
        campaign=CampaignState(name=apply_options.campaign.name) if apply_options.campaign else None,
    )


async def take_lock(
    run: Run, who: str, *, create: bool, campaign: Campaign | None = None, aborting: bool = False
) -> lock.Holder:
    """Take the lock, or confirm that this run holds it. Raises LockedError if another run does.

    With `create`, the Lease is created if it does not exist.
    """
    since = run.world.clock.now().isoformat(timespec="seconds")
    journal = run.history.journal
    wanted = lock.Claim(
        fence=run.fence,
        nonce=journal.nonce,
        plan=digest(run.plan),
        who=who,
        since=since,
        campaign=campaign,
        aborting=aborting,
        last_apply=None if aborting else run.history.last_apply,
    )
    try:
        held = await run.api(lambda: lock.take(run.world.cluster, wanted, create=create))
    except LockedError:
        if not run.history.nodes_visited():
            await journal.finish()
        raise
    run.campaign = held.campaign
    return held
