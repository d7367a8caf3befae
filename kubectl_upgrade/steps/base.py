"""The base class of steps, and the context that the engine passes to them."""

import re
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field
from typing import ClassVar, Literal, Protocol, dataclass_transform, get_args

from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.model.run.journal_event import JournalEvent
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.effects import Effects, Site
from kubectl_upgrade.steps.targets import NodeTarget, Target, WholeCluster
from kubectl_upgrade.workloads.evictions.last_replicas import LastReplicas
from kubectl_upgrade.world import Clock, Cluster, Nodes


@dataclass(frozen=True, slots=True, kw_only=True)
class Permission:
    """A permission, in RBAC's terms."""

    verb: str
    resource: str
    """with its subresource, as in pods/eviction"""
    group: str = ""
    namespace: str = ""
    """empty for all namespaces"""
    name: str = ""

    def __str__(self) -> str:
        group = f".{self.group}" if self.group else ""
        name = f" {self.name}" if self.name else ""
        return f"{self.verb} {self.resource}{group}{name}{f' in {self.namespace}' if self.namespace else ''}"


@dataclass(frozen=True, slots=True)
class Action:
    """A script in node/actions, with its arguments. After `limit_seconds` the run stops waiting for the script, but
    does not terminate it.
    """

    name: str
    args: tuple[str, ...]
    limit_seconds: int


class Act(Protocol):
    """Start the step's action on its node, or attach to it if it is already running. Return its output.

    Raises StepError unless the action exits 0.
    """

    async def __call__(self) -> str: ...


class Condition(Protocol):
    """Check a condition. Return None if it holds, otherwise a message that says what is missing."""

    async def __call__(self) -> str | None: ...


class Until(Protocol):
    """Poll a condition until it holds 3 times in a row. On timeout, raises StepError with the last failure.

    The condition does not hold while the API or a node is unreachable. With `conclusive`, one success is enough: use it
    where a stale response cannot look like a success.
    """

    async def __call__(
        self, what: str, limit_seconds: int, condition: Condition, *, every_seconds: float = 1.0, conclusive: bool = ...
    ) -> None: ...


class EvictionRefusedError(Exception):
    """A drain cannot move a pod, and waiting would not help: the plan, RBAC or admission forbids it."""

    def __init__(self, message: str, fix: str) -> None:
        super().__init__(message)
        self.message = message
        self.fix = fix


@dataclass(frozen=True, slots=True, kw_only=True)
class StepContext:
    """Everything that a step may use."""

    configuration: ClusterConfiguration
    control_planes: tuple[ControlPlane, ...]
    machine_deployments: tuple[MachineDeployment, ...]
    hop_ends: tuple[Version, ...]
    """the target version of each hop of the plan"""
    target: Target
    short_run_id: str
    """the first 8 digits of the run id; the value of the label on a node that is being upgraded"""
    nodes: Nodes
    cluster: Cluster
    """verifies that this run still holds the lock before each write"""
    clock: Clock
    act: Act
    until: Until
    replicas: LastReplicas
    surge: Collection[str] = ()
    """the Deployments that a drain may restart"""
    consent: Consent = field(default_factory=Consent)
    journal: Callable[[JournalEvent], Awaitable[None]]
    """returns when the event is on disk"""
    follows_other_node: Callable[[], bool] = lambda: False
    """whether a node that the run has cordoned before this one is still out of service"""
    progress: Callable[[str], None]
    """report a line of progress, which may only be shown with --verbose"""
    notify: Callable[[str], None]
    """report a line that is always shown"""
    record: Callable[[str], None]
    """add a line to the run's report"""

    @property
    def node(self) -> NodeTarget:
        """The target of a node step. The plan's schema ensures that it is a node."""
        if isinstance(self.target, WholeCluster):
            raise TypeError(f"{self.target.name} is not a node")
        return self.target


Work = Literal["prepare", "kubeadm", "drain", "waits", "housekeeping", "rest"]
Restarted = Literal["etcd", "control-plane", "kubelet", "services", "machine"]
Software = Literal["none", "kubelet", "other"]
Pinned = Literal[
    "apiserver",
    "controllerManager",
    "scheduler",
    "etcd",
    "manifests",
    "kubelet",
    "repository",
    "held",
    "cordoned",
    "machineDeployments",
    "clusterTopologies",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """One idempotent change to a target, or a wait. The fields are the step's `with:` in a plan. The `step` decorator
    sets the upper-case class attributes, and `traits.py` derives from them which safety rules apply to the step.
    """

    NAME: ClassVar[str]
    ON: ClassVar[str]
    """which kind of target it works on: `node`, `cluster`, `machineDeployments` or `clusterTopologies`"""
    TITLE: ClassVar[str]
    """a short description in the imperative, shown in progress and reviews"""
    WORK: ClassVar[Work]
    """the kind of work that reports count its time as. `prepare`: downloads, backups and trials. `kubeadm`: kubeadm,
    and the restart with its files. `housekeeping`: it only accompanies other steps, so a stage's summary omits it.
    `rest`: any remaining work, such as installing packages"""
    SECONDS: ClassVar[tuple[int, int]]
    """its typical duration on a small control plane, and on any other target; 1 for a short step or a hook"""
    RESTARTS: ClassVar[frozenset[Restarted]]
    """what it may restart, so that its stage has to wait for it. `control-plane`: the static pods other than etcd.
    `services`: system services that pods depend on, such as the container runtime. `machine`: only for a RebootStep"""
    SOFTWARE: ClassVar[Software]
    """`kubelet` if it installs a kubelet, `other` if it changes any other software or configuration that is in use"""
    REQUIRES: ClassVar[type[Step] | None]
    """the step that provides the binary that it runs, earlier in the same stage"""
    UNDO: ClassVar[str | None]
    """a description of how it is undone; None if it cannot be, or if there is nothing to undo (WAITS)"""
    WAITS: ClassVar[bool]
    """its WORK is `waits`: it changes nothing, and runs again whenever a run is resumed"""
    BEFORE_ACTIONS: ClassVar[bool]
    """an API step that prepares the target's actions: a resumed run skips it once those are done"""
    UNTIL: ClassVar[str]
    """with BEFORE_ACTIONS: the name of the step that ends its change; later actions do not depend on it"""
    OPTIONAL: ClassVar[bool]
    """changes nothing, and most targets skip it, so a target can be done without a record of it"""
    TOLERATED_FAILURE: ClassVar[str]
    """if the upgrade does not depend on the step: what to report when it fails, such as `not cleaned up`"""
    NON_DISRUPTIVE: ClassVar[bool]
    """does not disrupt its node or change pinned state, so it needs no gate and may run on many nodes at once"""
    RUNS_BEFORE_TURN: ClassVar[bool]
    """keeps a node in service indefinitely, so at the start of a stage it may run before the node's turn"""
    CHANGES: ClassVar[frozenset[Pinned]]
    """the pinned state that it changes, such as `kubelet` or `manifests`; `held` is the package manager's
    hold on Kubernetes packages, which is lifted only while the step runs"""
    ACTION: ClassVar[str]
    """name of the action, if there is one: the step's own, unless it shares another step's"""
    ABORT_ACTION: ClassVar[str]
    """name of the action with which `abort` undoes the step on a control plane, if there is one"""
    READS: ClassVar[tuple[str, ...]]
    """facts that it reads on nodes, by the names of their scripts"""
    PERMISSIONS: ClassVar[tuple[Permission, ...]]
    """the RBAC permissions that it needs, in addition to reading and patching its Node"""

    @classmethod
    def check_restarts(cls, restarts: Collection[Restarted]) -> None:
        """Raise TypeError if the declared restarts contradict the step's base class."""
        if "machine" in restarts:
            raise TypeError(f"{cls.__name__} restarts the machine, so it must be a subclass of RebootStep")

    def effects(self, site: Site) -> Effects:
        """Everything that the step may change, for `show --node`. Every step except a wait has to implement this."""
        return ()

    def permissions(self) -> tuple[Permission, ...]:
        """PERMISSIONS, and those that depend on the step's values."""
        return self.PERMISSIONS

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action | None:
        """The action to run on the node, derived from the plan alone; None for steps that only use the API."""
        return None

    async def done(self, context: StepContext) -> bool:
        """Whether the step has already taken effect. Only API steps implement this: the node records its actions."""
        return False

    def missing_effect(self, host: HostFacts) -> str | None:
        """Describe the evidence that a finished action has not taken effect on the node; None if there is none.

        Facts can prove that an action is not done, but never that it is.
        """
        return None

    def failure_note(self, cause: str) -> str:
        """What to report about a TOLERATED_FAILURE."""
        return f"{self.TOLERATED_FAILURE}, which does not affect the upgrade: {cause}"

    def was_reverted(self, host: HostFacts) -> bool:
        """Whether a later action of this run has reverted this one, so that it has to run again."""
        return False

    async def run(self, context: StepContext) -> None:
        """Run the step: by default, its action."""
        await context.act()


REGISTERED: dict[str, type[Step]] = {}
"""every step by its name, once its module is imported; `kubectl_upgrade.steps.STEPS` has them all"""


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def step[S: Step](  # noqa: PLR0913 - one argument for each attribute of Step
    title: str,
    *,
    work: Work,
    seconds: int | tuple[int, int],
    requires: type[Step] | None,
    restarts: Collection[Restarted] | None = None,
    software: Software | None = None,
    changes: Collection[Pinned] | None = None,
    on: str = "node",
    undo: str | None = None,
    before_actions: bool = False,
    until: str = "",
    optional: bool = False,
    tolerated_failure: str = "",
    non_disruptive: bool = False,
    runs_before_turn: bool = False,
    action: str = "",
    abort_action: str = "",
    reads: tuple[str, ...] = (),
    permissions: tuple[Permission, ...] = (),
) -> Callable[[type[S]], type[S]]:
    """Register a step under its class's name, with dashes: WaitEtcd is `wait-etcd`. Step explains the settings.

    `work`, `seconds`, `requires`, `restarts`, `software` and `changes` decide which safety rules and reports cover the
    step, so they cannot be omitted. Only a wait or a non-disruptive step omits the last three, because it has none.
    """
    waits = work == "waits"
    if not (waits or non_disruptive) and None in (restarts, software, changes):
        raise TypeError(f"the step {title!r} must declare `restarts`, `software` and `changes`")
    restarts, software, changes = restarts or (), "none" if software is None else software, changes or ()
    _require_known(title, "work", [work], get_args(Work))
    _require_known(title, "restarts", restarts, get_args(Restarted))
    _require_known(title, "software", [software], get_args(Software))
    _require_known(title, "changes", changes, get_args(Pinned))
    if (waits or non_disruptive) and (restarts or changes or software != "none"):
        raise TypeError(f"the step {title!r} restarts or changes something, so it cannot be a wait or non-disruptive")

    def register(cls: type[S]) -> type[S]:
        if not waits and cls.effects is Step.effects:
            raise TypeError(f"the step {title!r} does not declare what it changes: implement effects()")
        cls.check_restarts(restarts)
        made = dataclass(frozen=True, slots=True, kw_only=True)(cls)
        made.NAME = re.sub("(?<!^)([A-Z])", r"-\1", cls.__name__).lower()
        made.TITLE, made.ON, made.UNDO, made.WAITS = title, on, undo, waits
        made.WORK, made.SECONDS = work, (seconds, seconds) if isinstance(seconds, int) else seconds
        made.RESTARTS, made.SOFTWARE, made.REQUIRES = frozenset(restarts), software, requires
        made.BEFORE_ACTIONS, made.UNTIL, made.OPTIONAL = before_actions, until, optional
        made.NON_DISRUPTIVE, made.RUNS_BEFORE_TURN = non_disruptive, runs_before_turn
        made.TOLERATED_FAILURE = tolerated_failure
        made.CHANGES, made.PERMISSIONS = frozenset(changes), permissions
        made.ACTION, made.ABORT_ACTION, made.READS = action or made.NAME, abort_action, reads
        REGISTERED[made.NAME] = made
        return made

    return register


def _require_known(title: str, argument: str, values: Collection[str], known: Collection[str]) -> None:
    """Reject a misspelled value, which would silently exempt the step from the rules that look for it."""
    for value in values:
        if value not in known:
            raise TypeError(f"the step {title!r} has {value!r} in `{argument}`, which accepts {', '.join(known)}")
