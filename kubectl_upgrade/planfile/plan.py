"""The classes that make up a plan, and its digest. The plan file has the same fields in camelCase."""

import hashlib
import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import date
from itertools import takewhile
from typing import Annotated, Any, Literal

from kubectl_upgrade.checks import CHECKS, Result
from kubectl_upgrade.documents.codec import decoder, encode
from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.model.plan.inventory import (
    ClusterConfiguration,
    ControlPlane,
    Pool,
    ReplacedObjects,
    ReviewedConfiguration,
    nodes_of,
)
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.plan.types import (
    Date,
    DeploymentName,
    KubeadmError,
    NodeName,
    OneOf,
    Pattern,
    Range,
    Seconds,
    Sha256,
    Share,
    Size,
    Slug,
    Text,
    Uid,
    WorkloadName,
)
from kubectl_upgrade.model.plan.window import SECONDS_BESIDE_DRAIN, Window
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.older_formats.plan_v1 import Conversion
from kubectl_upgrade.planfile.ids import StageId
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.emulation import EmulateVersion, EndEmulation
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.hooks import AfterDrain, AfterHop, BeforeDrain, BeforeUncordon, Hook
from kubectl_upgrade.steps.maintenance.containerd import InstallContainerd
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode, RenewCertificates
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.software.clean_up import CleanUp
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.traits import Trait, changes_kubelet, needs_drain, restarts_machine
from kubectl_upgrade.steps.try_pod import TakePodBaseline

API_VERSION = "upgrade-cp/v2"
KIND = "UpgradePlan"
# kubectl_upgrade.repair reads these
REPAIR_KIND = "RepairPlan"
# The default of workersAtOnce. More could overload the package repository or the machine that runs `apply`.
PARALLEL = 20
# in one hop
MAX_STAGES = 200


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The content of a plan file."""

    api_version: Annotated[str, OneOf((API_VERSION,))] = API_VERSION
    kind: Annotated[str, OneOf((KIND,))] = KIND
    made_by: Annotated[str, Pattern(r"[0-9]{1,4}\.[0-9]{1,4}")]
    """version of the tool that wrote the plan, as major.minor; later versions can apply the plan, too"""
    cluster: PlanCluster
    waivers: tuple[Waiver, ...] = ()
    excluded_workers: tuple[Text, ...] = ()
    """for the review: the workers that were left out, for example by `select` or `exclude`"""
    pool_selectors: tuple[PoolSelector, ...] = ()
    """for the review: how the workers were assigned to `pools`; `apply` does not evaluate these selectors"""
    preflight: tuple[PreflightEntry, ...] = ()
    """the findings of the checks; every check that is not listed has passed"""
    applications: Applications | None = None
    """for the review: what the drains and soaks were expected to mean for workloads when the plan was made"""
    availability: Availability | None = None
    surge: tuple[DeploymentName, ...] = ()
    """Deployments with one replica that stay available: a drain starts the new pod before the old one stops"""
    may_lose: tuple[WorkloadName, ...] = ()
    """the workloads, claims and namespaces whose local data and pods without a controller the run may destroy"""
    recovery_limit_seconds: Seconds = 1800
    """the longest that the health gate waits without progress, even if a workload's probes allow it more time"""
    hops: Annotated[tuple[Hop, ...], Size(0, 20)]
    cluster_configuration: ClusterConfiguration
    """in a rollback plan with `replacedObjects`: the configuration that restore-objects restores"""
    replaced_objects: ReplacedObjects | None = None
    """in a rollback plan: hashes of the objects that it replaces, as they were reviewed"""
    reviewed_configuration: ReviewedConfiguration | None = None
    """in a reconfiguration plan: hashes of the ConfigMaps that it rolls out"""
    architectures: Annotated[tuple[Slug, ...], Size(0, 10)] = ()
    """those of the Linux nodes, for `download`"""
    control_planes: Annotated[tuple[ControlPlane, ...], Size(1, 99)]
    pools: tuple[Pool, ...] = ()
    machine_deployments: tuple[MachineDeployment, ...] = ()
    """in upgrade order; their nodes are in no pool, because they are replaced instead of upgraded"""
    cluster_topologies: tuple[ClusterTopology, ...] = ()
    origin: str = field(default="", compare=False, repr=False, metadata={"comment": True})
    """how the plan was generated, according to its header. It is not a field of the file, and not in the digest"""
    converted_from: Conversion | None = field(
        default=None, init=False, compare=False, repr=False, metadata={"comment": True}
    )
    """its file, if that has an older format. `replace` does not copy this, because the result is another plan"""

    def steps_of[Kind: Step](self, *kinds: type[Kind]) -> tuple[Kind, ...]:
        """Return the steps of these classes in all hops."""
        return tuple(step for hop in self.hops for step in hop.steps_of(*kinds))

    @property
    def containerd(self) -> str:
        """The version of containerd that this plan installs; empty if it installs none."""
        return next((step.containerd for step in self.steps_of(InstallContainerd)), "")

    @property
    def downloads(self) -> str:
        """The digest of the directory that this plan uploads; empty if it uploads none."""
        return next((step.digest for step in self.steps_of(UploadFiles)), "")

    @property
    def may_hold_connections(self) -> bool:
        """Whether the cluster has one API server, whose lease is in an etcd that a run may change."""
        return len(self.control_planes) == 1 and self.cluster_configuration.etcd == "stacked"

    @property
    def holds_local_pods(self) -> bool:
        """Whether `holdConnections` also applies to the pods on the control plane node, which IPVS prevents."""
        return not any(entry.check == "connection-hold" and entry.node is None for entry in self.preflight)

    @property
    def is_rollback(self) -> bool:
        """Does this plan roll an upgrade back?"""
        return self.cluster.to < self.cluster.from_

    @property
    def is_maintenance(self) -> bool:
        """Is this a maintenance plan, which does not change the Kubernetes version?"""
        return any(hop.is_maintenance for hop in self.hops)

    @property
    def drains_all(self) -> bool:
        """Does this plan drain every node, for updates or a reboot?"""
        return any(stage.has(needs_drain) for hop in self.hops for stage in hop.stages)

    @property
    def undrained(self) -> frozenset[str]:
        """The nodes that the waiver of `--no-drain` covers."""
        pools = {pool for waiver in self.waivers for pool in waiver.pools}
        names = {node.name for pool in self.pools if pool.name in pools for node in pool.nodes}
        if any(waiver.control_planes for waiver in self.waivers):
            names |= {node.name for node in self.control_planes}
        return frozenset(names)

    def waives(self, check: str) -> bool:
        """Whether it has a waiver for this check, whatever that waiver covers."""
        return any(waiver.check == check for waiver in self.waivers)

    @property
    def waives_all_drains(self) -> bool:
        """Does it have a waiver `drain` with `covers: all`? The limits of `--no-drain` do not apply to that one."""
        return any(waiver.check == DRAIN and waiver.covers == "all" for waiver in self.waivers)

    @property
    def covered_losses(self) -> dict[str, frozenset[str]]:
        """Check → what its waiver lets the run destroy, for the waivers that have such a limit."""
        return {waiver.check: frozenset(waiver.covers) for waiver in self.waivers if waiver.covers != "all"}

    @property
    def consent(self) -> Consent:
        """What drains and rollouts may destroy."""
        waivers = {waiver.check: waiver.covers for waiver in self.waivers}
        deletes_all = any(drain.unmanaged_pods == "delete" for drain in self.steps_of(DrainNode))
        return Consent(
            names=frozenset(self.may_lose),
            pods=self.covered_losses.get("unmanaged-pods", frozenset()),
            rollouts_delete_any_pod=deletes_all or waivers.get("unmanaged-pods") == "all",
            rollouts_skip_unread="local-data" in waivers,
        )

    @property
    def renews_certificates(self) -> bool:
        """Does this plan renew certificates without an upgrade?"""
        reconfigures = self.steps_of(ReconfigureNode)
        return bool(self.steps_of(RenewCertificates)) or any(step.renew_certificates for step in reconfigures)

    @property
    def purpose(self) -> Literal["upgrade", "rollback", "maintenance"]:
        """The kind of change that this plan makes."""
        if self.is_maintenance:
            return "maintenance"
        return "rollback" if self.is_rollback else "upgrade"

    @property
    def version_path(self) -> tuple[Version, ...]:
        """The versions that the cluster goes through, in order; only one if the version does not change."""
        return tuple(dict.fromkeys((self.cluster.from_, *(hop.to for hop in self.hops))))

    @property
    def highest(self) -> Version:
        """The highest version that a node of this plan may have."""
        return max(self.cluster.from_, self.cluster.to)

    @property
    def managed(self) -> tuple[MachineDeployment | ClusterTopology, ...]:
        """Objects whose controllers replace nodes."""
        return (*self.machine_deployments, *self.cluster_topologies)

    @property
    def hooks(self) -> dict[str, str]:
        """Name of each hook that this plan runs → hash of its file."""
        return {hook.NAME: hook.file for hook in self.steps_of(Hook)}


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanCluster:
    """The cluster that this plan is for, and its current and target versions."""

    name: Text
    """kubeadm's clusterName"""
    from_: Version
    """kubernetesVersion in kubeadm-config when the plan was made"""
    to: Version
    uid: Uid
    """uid of the namespace kube-system"""
    ca_hash: Sha256
    """hash of the cluster's CA certificate (DER)"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolSelector:
    """The label selector that the workers of a pool matched when the plan was made."""

    pool: Slug
    selector: Text


@dataclass(frozen=True, slots=True, kw_only=True)
class Applications:
    """Workloads by `namespace/name`. Whether other nodes have capacity for their pods is not considered."""

    down: tuple[Text, ...] = ()
    """no other node can run them, so they are down until their node is uncordoned"""
    restart: tuple[Text, ...] = ()
    """their only replica is evicted, and starts on another node"""
    unread: Literal["pods", "persistentvolumes"] | None = None
    """what could not be listed, so that more workloads may be affected"""
    idle_canaries: tuple[NodeName, ...] = ()
    """canaries that are likely to run no application during their soak"""
    data: ExpectedLosses | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpectedLosses:
    """Who loses local data in the drains and rollouts. A namespace stands for pods that run to completion."""

    accepted: tuple[Text, ...] = ()
    """they lose state, which `mayLose` accepts"""
    blocked: tuple[Text, ...] = ()
    """they would lose state, so the plan is blocked"""
    scratch: tuple[Text, ...] = ()
    """they lose scratch space, which applying the plan accepts"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PreflightEntry:
    """The result of a check when the plan was made. `apply` runs all checks again."""

    check: Slug
    result: Result
    node: NodeName | None = None
    message: Text = ""
    fix: Text = ""
    diff: tuple[Text, ...] = ()
    """the current value, and the value after the upgrade"""


@dataclass(frozen=True, slots=True, kw_only=True)
class BaseWaiver:
    """What the waivers of all kinds of plans have."""

    check: str
    kubeadm_errors: tuple[KubeadmError, ...] = ()
    """preflight errors of kubeadm that steps may ignore because of this waiver"""
    reason: Text
    until: Date
    """last day on which the waiver is valid"""

    def is_expired(self, today: date) -> bool:
        """Has its last day passed?"""
        return self.until < today.isoformat()


@dataclass(frozen=True, slots=True, kw_only=True)
class Waiver(BaseWaiver):
    """Accepts the findings of one check, with a reason and an expiry date."""

    check: Annotated[str, OneOf((*CHECKS, DRAIN, TakePodBaseline.NAME))]
    control_planes: bool = False
    """for `drain`: it covers the control plane nodes"""
    pools: tuple[Slug, ...] = ()
    """for `drain`: the pools that it covers."""
    covers: tuple[Text, ...] | Literal["all"] = ()
    """what the waiver lets the run destroy. `all` removes that limit; for `drain`, it covers every node and hop"""

    @property
    def names_nodes(self) -> bool:
        return self.control_planes or bool(self.pools)


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability:
    """Makes `apply` read from and write to the API continuously while it runs, to measure the API's availability."""

    write: Annotated[str, OneOf(("lease/upgrade-cp-probe",))]
    """the Lease in kube-system that is written; it exists only during the run"""
    every_seconds: Annotated[int, Range(1, 60)]


PROBE = Availability(write="lease/upgrade-cp-probe", every_seconds=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class Hop:
    """An upgrade to the next minor version or to another patch. A hop with equal `from` and `to` is maintenance."""

    from_: Version
    to: Version
    stages: Annotated[tuple[Stage, ...], Size(1, MAX_STAGES)]

    def steps_of[Kind: Step](self, *kinds: type[Kind]) -> tuple[Kind, ...]:
        """Return the steps of these classes in all stages."""
        return tuple(step for stage in self.stages for step in stage.steps_of(*kinds))

    def emulated_after(self, stage: Stage) -> str:
        """The minor version that control planes emulate after this stage, if the next stage ends the emulation."""
        following = self.stages[self.stages.index(stage) + 1 :]
        if not following or not following[0].steps_of(EndEmulation):
            return ""
        return next((step.line for step in self.steps_of(EmulateVersion)), "")

    def id_of(self, stage: Stage) -> StageId:
        """The ID of one of the hop's stages."""
        return StageId(str(self.to), stage.stage)

    @property
    def is_maintenance(self) -> bool:
        """Is the Kubernetes version unchanged? In that case, kubelets may also stay at older versions."""
        return self.from_ == self.to

    def is_reached(self, kubelet: Version) -> bool:
        """Has this kubelet version reached or passed the hop's version? Always true for maintenance."""
        return self.is_maintenance or (kubelet <= self.to if self.to < self.from_ else kubelet >= self.to)


@dataclass(frozen=True, slots=True, kw_only=True)
class Stage:
    """A list of steps, and the targets that they run on. Each target runs all steps in order."""

    stage: Slug
    targets: Targets
    workers_in_parallel: bool = False
    """for non-disruptive steps: workers run them in parallel; control planes still run them one at a time"""
    workers_at_once: Annotated[int, Range(1, 100)] | None = None
    """with workersInParallel: how many workers run at a time; 20 by default"""
    max_unavailable: Share | None = None
    """for a pool: how many nodes are upgraded at a time; a percentage is rounded down, but to at least 1"""
    prepare_ahead: bool = False
    """nodes run the first, non-disruptive steps before their turn, while the run is busy with other nodes"""
    max_failures: Annotated[int, Range(0, 10_000)] = 0
    """how many targets may fail before no more are started; unavailable ones count against maxUnavailable"""
    drain_limit_seconds: Seconds | None = None
    """time limit for all drains of one `apply` combined; no more nodes start once it is reached"""
    window: Window | None = None
    """the hours in which a worker may start; control planes start only if all of them fit, and then always finish"""
    after: After | None = None
    steps: Annotated[tuple[PlannedStep, ...], Size(1, 100)]

    @property
    def is_non_disruptive(self) -> bool:
        """Are all steps non-disruptive? Such a stage needs no health gates."""
        return all(planned.step.NON_DISRUPTIVE for planned in self.steps)

    @property
    def changes_targets(self) -> bool:
        """Whether the stage does more than download, back up, test and wait."""
        return not all(planned.step.NON_DISRUPTIVE or planned.step.WAITS for planned in self.steps)

    @property
    def changes_kubelet_undrained(self) -> bool:
        """Whether pods are on the node while a step changes its kubelet."""
        return any(changes_kubelet(step) and not is_drained for step, is_drained in self.steps_and_drain())

    @property
    def may_reboot(self) -> bool:
        """Whether this stage reboots its nodes, or those that need it."""
        return self.has(restarts_machine)

    @property
    def holds_connections(self) -> bool:
        """Whether clients wait while a step of this stage restarts the API server."""
        return any(step.hold_connections for step in self.steps_of(OneRestart))

    @property
    def restarts_components(self) -> bool:
        """On a control plane, does the stage restart its components?"""
        return any(planned.step.RESTARTS & {"etcd", "control-plane", "machine"} for planned in self.steps)

    @property
    def follows_hop(self) -> bool:
        """Does the stage only start once all nodes of its hop are done?"""
        return bool(self.steps_of(AfterHop)) or all(isinstance(planned.step, CleanUp) for planned in self.steps)

    @property
    def is_best_effort(self) -> bool:
        """Is every step's failure tolerated? Such a stage never stops a run."""
        return all(planned.step.TOLERATED_FAILURE for planned in self.steps)

    @property
    def ignores_only(self) -> bool:
        """Does it run on all of its targets despite `--only`? Every node needs the image of the new kube-proxy."""
        return self.is_best_effort or all(isinstance(planned.step, UploadFiles) for planned in self.steps)

    @property
    def works_on_pool(self) -> bool:
        """Does the stage change the workers of a pool, instead of only preparing them?"""
        return isinstance(self.targets, PoolTargets) and not self.is_non_disruptive

    @property
    def steps_ahead(self) -> tuple[PlannedStep, ...]:
        """The first steps, which a node may do before its turn."""
        return tuple(takewhile(lambda planned: planned.step.RUNS_BEFORE_TURN, self.steps)) if self.prepare_ahead else ()

    @property
    def steps_in_turn(self) -> tuple[PlannedStep, ...]:
        """The other steps, which count against maxUnavailable."""
        return self.steps[len(self.steps_ahead) :]

    def steps_of[Kind: Step](self, *kinds: type[Kind]) -> tuple[Kind, ...]:
        """Return the steps of these classes."""
        return tuple(planned.step for planned in self.steps if isinstance(planned.step, kinds))

    def steps_and_drain(self) -> Iterator[tuple[Step, bool]]:
        """Each step, and whether its node is drained meanwhile."""
        is_drained = False
        for step in (planned.step for planned in self.steps):
            if isinstance(step, DrainNode | UncordonNode):
                is_drained = isinstance(step, DrainNode)
            yield step, is_drained

    def has(self, *traits: Trait) -> bool:
        """Whether a step has any of these traits."""
        return any(trait(planned.step) for planned in self.steps for trait in traits)

    @property
    def longest_seconds(self) -> int:
        """The longest that a node may be out of service: the drain, reboot and hook timeouts, plus a few minutes."""
        drains = sum(drain.timeout_seconds for drain in self.steps_of(DrainNode))
        hooks = sum(hook.timeout_seconds for hook in self.steps_of(BeforeDrain, AfterDrain, BeforeUncordon))
        reboots = sum(reboot.timeout_seconds for reboot in self.steps_of(RebootStep))
        return SECONDS_BESIDE_DRAIN + drains + hooks + reboots

    def most_unavailable(self, pool_size: int) -> int:
        """How many nodes of a pool of this size the stage upgrades at the same time."""
        return nodes_of(self.max_unavailable or "1", pool_size)


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolTargets:
    """The nodes of a pool that no earlier stage of this hop has upgraded."""

    pool: Slug
    count: Annotated[int, Range(1, 10_000)] | None = None
    """upgrade only this many nodes, from the start of the pool"""


Targets = tuple[NodeName, ...] | Literal["all", "cluster", "machineDeployments", "clusterTopologies"] | PoolTargets


@dataclass(frozen=True, slots=True, kw_only=True)
class After:
    """What happens after a stage, before the next one starts."""

    soak_seconds: Seconds | None = None
    pause: bool = False
    """pause the run here; the next `apply` continues it"""


@dataclass(frozen=True, slots=True)
class PlannedStep:
    """A step of a stage. StepEntry is its form in the file."""

    step: Step
    as_: Slug | None = None
    """the name of this step, if its stage has another step of the same kind"""

    @property
    def name(self) -> str:
        """The step's name in its stage."""
        return self.as_ or self.step.NAME

    @staticmethod
    def from_plain(value: object, where: Where, problems: list[Problem]) -> PlannedStep | None:
        """Read `{do, with, as}`, then `with` by the class of the step that `do` names."""
        entry = decoder(StepEntry)(value, where, problems)
        if entry is None or not isinstance(entry.do, str) or entry.do not in STEPS:
            return None
        return PlannedStep(decoder(STEPS[entry.do])(entry.with_, (*where, "with"), problems), entry.as_)

    def to_plain(self) -> dict[str, Any]:
        """Write `{do, with, as}`, omitting empty fields."""
        entry = {"do": self.step.NAME, "with": encode(self.step), "as": self.as_}
        return {key: part for key, part in entry.items() if part}


def planned_steps(*steps: Step) -> tuple[PlannedStep, ...]:
    """Put steps into a stage under their own names."""
    return tuple(map(PlannedStep, steps))


@dataclass(frozen=True, slots=True, kw_only=True)
class StepEntry:
    """A step of a stage in the file: `{do, with, as}`."""

    do: Annotated[str, OneOf(tuple(STEPS))]
    """name of the step to run"""
    with_: dict[str, Any] = field(default_factory=dict)
    """the step's fields in camelCase"""
    as_: Slug | None = None
    """another name for this step, if its stage has the same `do` more than once"""


def digest(plan: object) -> str:
    """Compute `sha256:…` over canonical JSON. Comments, formatting, key order and written defaults do not change it.

    A converted plan keeps the digest that it has in its own format.
    """
    original = plan.converted_from if isinstance(plan, Plan) else None
    fields = original.fields if original else encode(plan)
    canonical = json.dumps(fields, sort_keys=True, separators=(",", ":"), ensure_ascii=True)
    return f"sha256:{hashlib.sha256(canonical.encode()).hexdigest()}"
