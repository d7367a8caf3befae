"""The kinds of rules that a minor may have. Its file, such as `1.35.yaml`, has the same fields in camelCase."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Annotated, Literal

from kubectl_upgrade.model.cluster.kept_pods import PodTrait
from kubectl_upgrade.model.cluster.kubeadm_config import SECTIONS
from kubectl_upgrade.model.plan.types import Date, EtcdTag, OneOf, Pattern, Size
from kubectl_upgrade.model.versions import Version

# a list that is omitted if it would be empty
type Some[T] = Annotated[tuple[T, ...], Size(1, 1000)]

COMPONENTS = ("kubelet", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "etcd")
Component = Annotated[str, OneOf(COMPONENTS)]
Minor = Annotated[str, Pattern(r"1\.[0-9]+", "a minor version such as 1.35")]
# of Kubernetes, etcd or containerd
Release = Annotated[Version, Pattern(r"[0-9]+\.[0-9]+\.[0-9]+", "a release such as 3.6.11")]
AnyRelease = Annotated[Version, Pattern(r"[0-9]+\.[0-9]+\.[0-9]+(-[a-z]+\.[0-9]+)?", "a release such as 1.38.0-rc.0")]
Name = Annotated[str, Pattern(r"[A-Z][A-Za-z0-9]+", "a name such as SidecarContainers")]
Flag = Annotated[str, Pattern(r"[a-z0-9-]+", "a flag such as boot-id-file")]
Words = Annotated[str, Pattern(r"[^\n]{1,300}", "one line of at most 300 characters")]
ProxyMode = Annotated[str, OneOf(("iptables", "ipvs", "nftables"))]
Source = Annotated[str, Pattern(r"https://[^ ]+", "an https:// URL")]
# they have feature gates of their own
OWN_GATES = frozenset({"etcd", "kubeadm"})


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedFlag:
    """A flag that this minor has removed: a component that is given it does not start."""

    component: Component
    flag: Annotated[str, Pattern(r"[a-z0-9][a-z0-9-]*\*?", "a flag such as boot-id-file")]
    """without leading dashes, and with `-` for `_`; `experimental-*` matches all flags with that prefix"""
    fix: Words
    source: Source
    cleaned_by: Minor = ""
    """the only minor (`1.35`) whose kubeadm removes it from the files that kubeadm has written"""

    def matches(self, flag: str) -> bool:
        return fnmatchcase(flag, self.flag)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplacedFlag:
    """The successor of a removed flag of a control plane component. It takes the same values, and the minor before
    accepts it too. A plan makes the change in kubeadm-config.
    """

    component: Annotated[str, OneOf(tuple(SECTIONS))]
    flag: Flag
    by: Flag
    source: Source
    gate: Name = ""
    """the entry of `by` that takes the value, if the successor is a feature gate"""
    default_gate: Name = ""
    """a gate that kubeadm turns on with the same flag: extraArgs replaces its value, so it must be repeated"""

    @property
    def name(self) -> str:
        """Its name in a plan: `etcd/experimental-corrupt-check-time`."""
        return f"{self.component}/{self.flag}"

    @property
    def successor(self) -> str:
        """`--corrupt-check-time`, or `CompactHashCheck in --feature-gates`."""
        return f"{self.gate} in --{self.by}" if self.gate else f"--{self.by}"


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedGate:
    """A feature gate that this minor has removed: a component that is given it does not start."""

    gate: Name
    source: Source
    components: Some[Annotated[str, OneOf((*COMPONENTS, "kubeadm"))]] = ()
    """the components that read it; empty for all but kubeadm, which has gates of its own"""
    value: bool | None = None
    """the value that becomes permanent, with which a plan drops the gate; omitted if neither value describes this minor
    """
    default_since: Minor = ""
    """the earliest minor that is known to have this value by default; omitted if it never was the default"""

    def is_read_by(self, component: str) -> bool:
        return component in self.components if self.components else component not in OWN_GATES

    @property
    def setting(self) -> str:
        """The gate with its permanent value, as in --feature-gates: `NodeSwap=true`."""
        return f"{self.gate}={str(self.value).lower()}"


@dataclass(frozen=True, slots=True, kw_only=True)
class LockedGate:
    """A feature gate that can no longer be changed: a component that is given the other value does not start."""

    gate: Name
    value: bool
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedAdmissionPlugin:
    """An admission plugin that this minor has removed from the API server."""

    plugin: Name
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedApi:
    """An API version that this minor no longer serves."""

    group_version: Annotated[str, Pattern(r"[a-z0-9.-]+/v[0-9]+((alpha|beta)[0-9]+)?", "group and version")]
    """`flowcontrol.apiserver.k8s.io/v1beta3`"""
    source: Source
    stored: Some[Annotated[str, Pattern(r"[a-z]+", "a resource such as resourceclaims")]] = ()
    """resources that etcd stores only in this version: delete them first, because this minor cannot read them"""


@dataclass(frozen=True, slots=True, kw_only=True)
class CreatedFirst:
    """Objects that API servers create before they become ready, starting with this minor version."""

    resource: Annotated[str, Pattern(r"[a-z]+\.[a-z0-9.-]+", "a resource such as servicecidrs.networking.k8s.io")]
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdImage:
    """A release of etcd's image."""

    tag: EtcdTag
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdMinimum:
    """The oldest etcd that can be upgraded to its next minor version."""

    minimum: Release
    why: Words
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdRule(EtcdMinimum):
    """The version that every etcd member must have before the upgrade to this minor."""

    single_member: EtcdMinimum | None = None
    """a lower minimum for an etcd with one member, if the later patches change nothing that the next minor reads"""
    better: Release | None = None
    """the version that etcd's maintainers recommend, if it is above the minimum"""
    images: Some[EtcdImage] = ()
    """images of the same minor version that meet the minimum, most preferred first"""

    @property
    def tags(self) -> tuple[str, ...]:
        """The images' tags: `3.5.32-0`."""
        return tuple(image.tag for image in self.images)

    def for_members(self, count: int) -> EtcdRule:
        """The rule that applies to an etcd with this number of members."""
        single = self.single_member
        if single is None or count != 1:
            return self
        return EtcdRule(minimum=single.minimum, why=single.why, source=single.source, images=self.images)


@dataclass(frozen=True, slots=True, kw_only=True)
class ImagesRule:
    """The tags of etcd, CoreDNS and pause that a range of kubeadm releases uses."""

    first: AnyRelease
    last: AnyRelease
    """the newest release that is known to use them; the tags of a release candidate may change before the release"""
    etcd: EtcdTag
    coredns: Annotated[str, Pattern(r"v1\.[0-9]+\.[0-9]+", "a tag such as v1.13.1")]
    pause: Annotated[str, Pattern(r"3\.[0-9.]+", "a tag such as 3.10.1")]
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class BadPatch:
    """A release of this minor that breaks clusters."""

    version: Version
    why: Words
    fix: Words
    source: Source
    found_by_trial: bool = False
    """it affects only some clusters, on which a trial fails before any change. The check then only warns"""


@dataclass(frozen=True, slots=True, kw_only=True)
class LastId:
    """From this patch release on, kubelets do not start if their /etc/subuid range includes the last ID, 4294967295."""

    since: Release
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class Note:
    """Something that you have to do before an upgrade to this release or a later one. A note without a condition is
    only informational, because nothing shows whether it concerns a cluster.
    """

    since: Release
    what: Words
    fix: Words
    source: Source
    component: Component = ""
    flag: Flag = ""
    """the note concerns only clusters that give the component this flag"""
    systems: Some[Annotated[str, Pattern(r"[a-z0-9._-]+", "an ID of /etc/os-release such as rhel")]] = ()
    """the note concerns only nodes with these operating systems: `rhel`"""
    setting: Annotated[str, Pattern(r"[a-zA-Z]+(: [a-zA-Z0-9]+)?", "a setting such as eventRecordQPS: 0")] = ""
    """the note concerns only clusters whose kubelets have this setting; with any value if none is given"""
    unless_gate: Name = ""
    """with `setting`: a kubelet that sets this feature gate is not concerned, because only its default changes"""

    @property
    def conditions(self) -> int:
        """How many conditions limit the clusters that it concerns."""
        return sum(map(bool, (self.flag, self.systems, self.setting)))


@dataclass(frozen=True, slots=True, kw_only=True)
class DeprecatedProxyMode:
    """A mode of kube-proxy that this minor deprecates, and the schedule of its removal."""

    mode: ProxyMode
    disabled_in: Minor
    gate: Name
    """the feature gate that enables it until it is removed"""
    removed_in: Minor
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class NextProxyDefault:
    """A change of kube-proxy's default mode that this minor announces."""

    mode: ProxyMode
    since: Minor
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletConversion:
    """State on disk that this minor's kubelet converts to a new format. A node must run a kubelet that converts it
    before one that no longer reads the old format, although the version skew policy would let it skip them.
    """

    what: Words
    required_by: Minor
    """the first minor whose kubelet does not read the old format"""
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class Hazard:
    """What the kubelets of some releases of this minor do to running pods that they take over."""

    pods: PodTrait
    first: Release
    last: Release | None = None
    once: bool = False
    """it does not happen if the previous kubelet had the same behavior"""
    what: Words
    fix: Words
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class UndrainedRules:
    """What happens to running pods when a kubelet of this minor takes them over."""

    tested: bool = False
    """they have survived an upgrade from the previous minor on a real cluster, so `--no-drain` allows that hop"""
    resets_readiness: bool = False
    """pods with a readiness or startup probe are not Ready until it has run again"""
    hazards: Some[Hazard] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerdLine:
    """A minor of containerd."""

    line: Annotated[str, Pattern(r"[12]\.[0-9]+", "a minor version such as 1.7")]
    minimum: Release
    why: Words = ""
    """why the minimum is higher than that of containerd's maintainers"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecommendedContainerd:
    """The oldest release that containerd's maintainers recommend for this minor, for each minor of containerd."""

    lines: Some[ContainerdLine]
    """newest first"""
    source: Source
    published_for: Minor = ""
    """the earlier minor that the recommendation is for, while there is none for this one"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerdEndOfSupport:
    """Releases of containerd that Kubernetes stops supporting."""

    below: Release
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerdRules:
    """What is known about containerd's compatibility with this minor version."""

    recommended: RecommendedContainerd | None = None
    losing: ContainerdEndOfSupport | None = None
    """releases that work with this minor, but not with a later one"""
    refused: ContainerdEndOfSupport | None = None
    """releases with which this minor's kubelet does not start"""


@dataclass(frozen=True, slots=True, kw_only=True)
class CriDockerdRule:
    """A feature of this minor with which `kubectl exec` and `attach` fail on nodes that use cri-dockerd."""

    gate: Name
    """the feature gate that turns it off"""
    last_affected: Release
    """the newest cri-dockerd that is known to fail"""
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class KernelRule:
    """The oldest kernel that passes kubeadm's SystemVerification, which runs before each upgrade."""

    minimum: Annotated[str, Pattern(r"[0-9]+\.[0-9]+", "a kernel version such as 5.4")]
    kubeadm: Literal["refuses", "warns"]
    """what it does about an older kernel"""
    source: Source

    def accepts(self, major: int, minor: int) -> bool:
        """Is this kernel new enough?"""
        least = self.minimum.split(".")
        return (major, minor) >= (int(least[0]), int(least[1]))


@dataclass(frozen=True, slots=True, kw_only=True)
class EndOfLife:
    """The day after which this minor gets no more patch releases, not even for security."""

    date: Date
    source: Source


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """Everything that is known about an upgrade to this minor."""

    minor: Minor
    cgroup_v1: Literal["supported", "refused"]
    """`refused`: the kubelet does not start on cgroup v1 unless failCgroupV1 is false"""
    end_of_life: EndOfLife | None = None
    etcd: EtcdRule | None = None
    images: Some[ImagesRule] = ()
    containerd: ContainerdRules = field(default_factory=ContainerdRules)
    cri_dockerd: CriDockerdRule | None = None
    kernel: KernelRule | None = None
    last_id: LastId | None = None
    bad_patches: Some[BadPatch] = ()
    created_first: Some[CreatedFirst] = ()
    notes: Some[Note] = ()
    deprecated_proxy_modes: Some[DeprecatedProxyMode] = ()
    next_proxy_default: NextProxyDefault | None = None
    kubelet_conversions: Some[KubeletConversion] = ()
    undrained: UndrainedRules = field(default_factory=UndrainedRules)
    removed_flags: Some[RemovedFlag] = ()
    replaced_flags: Some[ReplacedFlag] = ()
    removed_gates: Some[RemovedGate] = ()
    locked_gates: Some[LockedGate] = ()
    removed_admission_plugins: Some[RemovedAdmissionPlugin] = ()
    removed_apis: Some[RemovedApi] = ()
