"""The types that describe a check, its input and its findings, and helpers that many checks share."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import wraps
from typing import Literal

from kubectl_upgrade.decisions.wait_limit import DRAIN_CAP_SECONDS, RECOVERY_CAP_SECONDS
from kubectl_upgrade.model.cluster.kept_pods import KubeletRestarts
from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.cluster.nodes import NodeObject, nodes_to_drain
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import Difference, Settings
from kubectl_upgrade.model.host.system import Host, System
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import shortened_change, some_of


class Level(Enum):
    """How serious a finding is. Only a blocker stops the upgrade."""

    INFO = "info"
    WARN = "warn"
    BLOCKER = "blocker"


@dataclass(frozen=True, slots=True)
class Finding:
    """One problem: what is wrong, on which node, and what to do about it."""

    level: Level
    message: str
    node: str | None = None
    fix: str = ""
    waivable: bool = True
    """False if this finding can never be waived, even though other findings of its check can"""
    diff: tuple[str, ...] = ()
    """the current and the future values, formatted like the output of `kubectl diff`"""
    losses: tuple[str, ...] = ()
    """the names of what the run destroys if this finding is waived. A plan limits the waiver to them"""


type Judge = Callable[[Facts, CheckContext], Iterator[Finding]]


@dataclass(kw_only=True)
class Check:
    """Decorator that turns a function into a check. The function only evaluates facts and never contacts the cluster.
    It yields one finding per problem. Its name, with dashes, is the name of the check. The first paragraph of its
    docstring says what the check requires, and the rest explains which failure it prevents.
    """

    levels: tuple[Level, ...]
    """the levels that its findings can have, most serious first"""
    reads: tuple[str, ...] = ()
    """the fields of Facts that it reads; `hosts` is implied by `on_nodes`"""
    on_nodes: tuple[str, ...] = ()
    """the fields of HostFacts that it reads"""
    mandatory: bool = False
    """it cannot be waived"""
    partly_mandatory: bool = False
    """it can be waived, but some of its findings cannot"""
    kubeadm_errors: tuple[str, ...] = ()
    """kubeadm's preflight errors that steps ignore when this check is waived"""
    waives_warnings: bool = False
    """a waiver also accepts its warnings, because kubeadm may turn them into errors"""
    blocks_only_before_start: bool = True
    """its blockers stop a run only before the first change, because a partial upgrade would be worse than continuing"""
    all_nodes: bool = False
    """it also checks workers that are excluded from the plan"""
    only_upgrades: bool = False
    """it concerns how kubeadm upgrades, or what the new version removes, so rollbacks and maintenance skip it"""
    only_if: tuple[Literal["planning", "rollback", "updates", "reboots", "containerd", "uploads"], ...] = ()
    """it runs only if these fields of CheckContext are set. With `planning`, it explains a choice of the planner"""
    reconfigures: bool = False
    """with `only_upgrades`: a reconfiguration runs it, too"""
    at_kubelet_start: bool = False
    """it prevents a failure of a kubelet that starts, so it sees only the hosts on which the plan restarts one"""
    judge: Judge = field(init=False)
    """the decorated function"""

    def __call__(self, judge: Judge) -> Check:
        self.judge = judge
        return self

    def concerns(self, context: CheckContext) -> bool:
        """Whether this check applies to the plan."""
        if not all(getattr(context, name) for name in self.only_if):
            return False
        if self.only_upgrades and (context.rollback or context.same_version):
            return self.reconfigures and context.reconfigures
        return True

    @property
    def name(self) -> str:
        return self.judge.__name__.replace("_", "-")

    @property
    def what(self) -> str:
        """The requirement, in one line."""
        return self._docstring_parts()[0]

    @property
    def why(self) -> str:
        """The failure that it prevents."""
        return self._docstring_parts()[1]

    @property
    def scripts(self) -> tuple[str, ...]:
        """The scripts in node/facts/ whose output it reads."""
        return tuple(fact.replace("_", "-") for fact in self.on_nodes)

    @property
    def waivable(self) -> bool:
        """Whether a waiver can accept at least some of its blockers."""
        return Level.BLOCKER in self.levels and not self.mandatory

    def _docstring_parts(self) -> tuple[str, str]:
        what, _, why = (self.judge.__doc__ or "").partition("\n\n")
        return " ".join(what.split()), " ".join(why.split())


@dataclass(frozen=True, slots=True)
class CheckContext:
    """What a check must know about the planned upgrade. planner/check_context.py builds it."""

    target: Version
    short_run_id: str = ""
    """first 8 digits of the id of the run that is being resumed; checks accept that run's labels and fences"""
    planning: bool = True
    """False while a plan is applied"""
    intermediate_versions: tuple[Version, ...] = ()
    """the intermediate versions that have been chosen so far"""
    drains: bool = True
    """the plan drains nodes; users can remove those steps"""
    keeps_unmanaged: bool = True
    """drains stop at a pod without a controller instead of deleting it"""
    consent: Consent = field(default_factory=Consent)
    """only the values of --may-lose; `run_checks` applies waivers"""
    waits_for_work: bool = True
    """drains wait for pods whose work an eviction would lose"""
    keeps_majority: bool = True
    """drains keep a majority of each StatefulSet that has no PodDisruptionBudget"""
    drain_cap_seconds: int = DRAIN_CAP_SECONDS
    """the longest that a drain waits, whatever its pods declare"""
    longer_drain_caps: Mapping[str, int] = field(default_factory=dict)
    """node → that limit, where it is longer because pools have timeouts of their own"""
    recovery_cap_seconds: int = RECOVERY_CAP_SECONDS
    """the longest that the health gate waits"""
    surge: frozenset[str] = frozenset()
    """Deployments whose only pod is replaced by a rolling restart instead of evicted"""
    left_out: frozenset[str] = frozenset()
    """names of workers that are not in the plan"""
    machine_nodes: frozenset[str] = frozenset()
    """names of workers that are Machines; the plan's own steps never drain them"""
    replaced: frozenset[str] = frozenset()
    """those of them that a rollout replaces, so that their controller drains them"""
    skipped_rollouts: frozenset[str] = frozenset()
    """uids of outdated MachineDeployments, MachinePools and Clusters that the plan does not upgrade"""
    one_restart: bool = False
    """the plan replaces each control plane in one restart, unless something prevents that; only set while planning"""
    control_planes_done: bool = False
    """an earlier run has upgraded the control planes, and only workers are left"""
    uploads: bool = False
    """the plan uploads a downloads directory"""
    cleans_up: bool = False
    """every hop ends with clean-up on all control planes"""
    missed_gates: frozenset[str] = frozenset()
    """removed feature gates that the plan could drop, but does not; always empty while planning"""
    rollback: bool = False
    """the plan is a rollback, so checks of kubeadm's upgrade procedure are skipped"""
    same_version: bool = False
    """the Kubernetes version does not change, so checks of kubeadm's upgrade procedure are skipped"""
    drains_all: bool = False
    """the plan drains every node, for updates or a reboot"""
    also_drained: frozenset[str] = frozenset()
    """names of the nodes that the plan's steps drain although their kubelets keep their minor version"""
    kubelet_restarts: KubeletRestarts | None = None
    """those that the plan's steps have yet to make; None if the cluster is in no state to be planned"""
    averted_restarts: KubeletRestarts = field(default_factory=dict)
    """those that would have failed pods, so that the plan drains their nodes; only set while planning"""
    writes_add_ons: bool = True
    """a step lets kubeadm write the objects of CoreDNS and kube-proxy"""
    undrained: frozenset[str] = frozenset()
    """names of the nodes that `--no-drain` applies to"""
    config_maps_before: Maybe[Mapping[str, Maybe[Settings]]] | None = None
    """kubeadm's ConfigMaps by name, as a rollback restores them from a backup; None while a plan is applied"""
    reconfigures: bool = False
    """the plan rolls out the current kubeadm-config and kubelet-config"""
    renews_certificates: bool = False
    """the plan renews certificates and does not upgrade"""
    etcd_tags: Mapping[str, Maybe[str]] = field(default_factory=dict)
    """minor version (`1.34`) → the etcd image tag that the plan installs before upgrading to it, or the reason why the
    plan cannot do that
    """
    storage_settings: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """control plane → the manual edits that its API server needs to read etcd's data, and that the plan keeps"""
    updates: Literal["", "security", "all"] = ""
    """which operating system updates the plan installs; empty for none"""
    reboots: bool = False
    """the plan reboots all nodes, or those that need it"""
    containerd: str = ""
    """the version of containerd that the plan installs; only a minor version if no patch version could be chosen"""

    @property
    def versions(self) -> tuple[Version, ...]:
        """The intermediate versions, and then the target."""
        return (*self.intermediate_versions, self.target)

    @property
    def restarts_control_planes(self) -> bool:
        """False if the plan only upgrades the remaining workers."""
        return self.drains_all or not self.control_planes_done

    @property
    def regenerates_kubelet_config(self) -> bool:
        """Whether kubeadm writes the config.yaml of each kubelet in this plan."""
        return self.reconfigures or not self.same_version

    def drained(self, nodes: Sequence[NodeObject]) -> tuple[NodeObject, ...]:
        """The nodes that the plan's steps or its rollouts will drain, in that order."""
        spared = self.left_out | self.machine_nodes | self.undrained
        chosen = [node for node in nodes if node.name not in spared]
        has_due = self.drains and (self.drains_all or not self.same_version)
        due = nodes_to_drain(chosen, None if self.drains_all else self.target) if has_due else ()
        names = self.also_drained.union(node.name for node in due)
        own = (node for node in nodes_to_drain(chosen, None) if node.name in names)
        return (*own, *(node for node in nodes if node.name in self.replaced))

    @property
    def restarts_under_pods(self) -> KubeletRestarts:
        """The restarts of kubelets whose nodes are not drained."""
        restarts = (self.kubelet_restarts or {}).items()
        undrained = {name: tuple(one for one in of_node if not one.drained) for name, of_node in restarts}
        return {name: of_node for name, of_node in undrained.items() if of_node}


def answering_nodes(facts: Facts) -> Iterator[tuple[NodeObject, HostFacts]]:
    """The nodes that were probed and responded. nodes-reachable reports the others."""
    for node in facts.nodes:
        host = facts.host_of(node.name)
        if isinstance(host.host, Host):
            yield node, host


def systems(facts: Facts) -> Iterator[tuple[NodeObject, HostFacts, System]]:
    """The nodes whose system state could be read. node-answers reports the others."""
    for node, host in answering_nodes(facts):
        if isinstance(host.system, System):
            yield node, host, host.system


def first_kubeadm_minor(facts: Facts, context: CheckContext) -> int:
    """The minor version of the first kubeadm that the plan runs. In a patch upgrade, that is the current one."""
    return min(context.target.minor, facts.kubeadm_config.kubernetes_version.minor + 1)


def finding_on(names: Sequence[str], level: Level, message: str, fix: str = "", diff: tuple[str, ...] = ()) -> Finding:
    """One finding for all nodes that have the same problem. Without names, the finding concerns the cluster."""
    if len(names) == 1:
        return Finding(level, message, names[0], fix, diff=diff)
    return Finding(level, f"{some_of(names)}: {message}" if names else message, fix=fix, diff=diff)


def merge_nodes[**P](find: Callable[P, Iterable[Finding]]) -> Callable[P, Iterator[Finding]]:
    """Decorator that merges the findings which differ only in their node and its losses, as `finding_on` does."""

    @wraps(find)
    def merged(*args: P.args, **kwargs: P.kwargs) -> Iterator[Finding]:
        alike = defaultdict[Finding, list[Finding]](list)
        for finding in find(*args, **kwargs):
            alike[replace(finding, node=None, losses=())].append(finding)
        for shared, findings in alike.items():
            names = [finding.node for finding in findings if finding.node]
            losses = tuple(loss for finding in findings for loss in finding.losses)
            on_all = finding_on(names, shared.level, shared.message, shared.fix, shared.diff)
            yield replace(on_all, waivable=shared.waivable, losses=losses)

    return merged


# with its name, a value has to fit into the 1000 characters of a line in a plan
_LONGEST_VALUE = 700


def diff_of(differences: Sequence[Difference]) -> tuple[str, ...]:
    """Format the current values and those that kubeadm would write, like `kubectl diff`."""
    lines: list[str] = []
    for difference in differences:
        # Strip the name of the object. A part of a manifest, such as `mount /etc/ssl`, has no such prefix.
        name = difference.what if " " in difference.what else difference.what.split("/", 2)[-1]
        by = f"  # {difference.by}" if difference.by else ""
        now, later = shortened_change(difference.now or "", difference.later or "")
        if difference.now is not None:
            lines.append(f"- {name}: {_within_a_line(now)}{by}")
        if difference.later is not None:
            lines.append(f"+ {name}: {_within_a_line(later)}")
    return tuple(dict.fromkeys(lines))


def _within_a_line(value: str) -> str:
    more = len(value) - _LONGEST_VALUE
    if more > 0:
        return f"{value[:_LONGEST_VALUE]}… ({more} more characters)"
    return value or "(not shown)"
