"""How Kubernetes components are configured on a node, and where that differs from what kubeadm would write."""

from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, field, replace

from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.model.versions import Version

# path of a setting in a ConfigMap, such as `apiServer.extraArgs.v` → its value
type Settings = Mapping[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class ComponentFlags:
    """The flags, gates and plugins that one source sets for a component. Values may be secret and are omitted."""

    component: str
    """kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy, etcd; kubeadm for its own gates"""
    place: str
    """a file on the node, or a ConfigMap in kube-system and the field in it"""
    flags: tuple[str, ...] = ()
    """without leading dashes or duplicates"""
    gates: tuple[str, ...] = ()
    """feature gates in --feature-gates or the field featureGates, whether true or false"""
    off: tuple[str, ...] = ()
    """feature gates that are set to false"""
    plugins: tuple[str, ...] = ()
    """admission plugins, enabled or disabled"""
    empty_directories: tuple[str, ...] = ()
    """flags in a manifest that name a directory which is empty or missing on the node"""

    def without(self, other: ComponentFlags) -> ComponentFlags:
        """Return a copy without the names that `other` sets, too."""
        return replace(
            self,
            flags=tuple(flag for flag in self.flags if flag not in other.flags),
            gates=tuple(gate for gate in self.gates if gate not in other.gates),
            off=tuple(gate for gate in self.off if gate not in other.gates),
            plugins=tuple(plugin for plugin in self.plugins if plugin not in other.plugins),
        )


def component_flags(
    component: str, place: str, words: Iterable[tuple[str, str]], gates: Iterable[str] = ()
) -> ComponentFlags:
    """Sort flags (`words`: names and values) and feature gates (`A=false`) into ComponentFlags."""
    named = [(name.lstrip("-").replace("_", "-"), value) for name, value in words]
    # the last value of a gate counts
    switched = dict(map(gate_setting, (*gates, *_entries(named, ("feature-gates",)))))
    return ComponentFlags(
        component=component,
        place=place,
        flags=_each_once(name for name, _ in named),
        gates=tuple(switched),
        off=tuple(gate for gate, enabled in switched.items() if not enabled),
        plugins=_each_once(_entries(named, ("enable-admission-plugins", "disable-admission-plugins"))),
    )


def settings(gates: Mapping[str, object]) -> list[str]:
    """Write the field featureGates as --feature-gates does: `A=false`."""
    return [f"{gate}={value}" for gate, value in gates.items()]


def gate_setting(entry: str) -> tuple[str, bool]:
    """The name and value of an entry of --feature-gates. `kube:A=0` is another spelling of `A=false`."""
    value = entry.partition("=")[2].strip().lower()
    return _name(entry).removeprefix("kube:").removeprefix(":").strip(), value not in {"false", "f", "0"}


def without_gates(value: str, gates: Container[str]) -> str:
    """The value of --feature-gates without the entries of these gates."""
    return ",".join(entry for entry in value.split(",") if entry.strip() and gate_setting(entry)[0] not in gates)


def _entries(named: list[tuple[str, str]], flags: tuple[str, ...]) -> list[str]:
    """Split the values of these flags at commas: `A=true,B=false` gives `A=true` and `B=false`."""
    entries = [entry.strip() for name, value in named if name in flags for entry in value.split(",")]
    return [entry for entry in entries if _name(entry)]


def _name(entry: str) -> str:
    return entry.partition("=")[0].strip()


def _each_once(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletSettings:
    """The kubelet's configuration on one node (kubelet-settings.sh)."""

    differences: Maybe[tuple[Difference, ...]]
    """between config.yaml and what kubeadm would write: `kubelet/maxPods`; none if the kubelet reads another file"""
    unread: tuple[Difference, ...] = ()
    """changes that kubeadm would make to config.yaml but that have no effect, as the kubelet reads another file"""
    shrinking: tuple[str, ...] = ()
    """the differing fields whose change may reduce the node's capacity for pods: `maxPods`"""
    changed: float = 0
    """when config.yaml was last written, in seconds since 1970"""
    patched: tuple[str, ...] = ()
    """the fields in kubeadm's patches that were written after that: `kubelet/maxPods`"""
    runtime: str
    """address of the container runtime's socket; empty when the kubelet's configuration has none"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfiguredPaths:
    """Paths on a control plane that differ from kubeadm-config, or do not exist (configured-paths.sh)."""

    etcd_data: str
    """etcd's data directory if it differs from the one in kubeadm-config; otherwise empty"""
    missing: tuple[str, ...]
    """files and directories that components need, but that do not exist on this node"""
    endpoint: str = ""
    """the response from controlPlaneEndpoint: `ok`, or an error; empty if admin.conf uses the same endpoint"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rendered:
    """A control plane's manifests, compared with what the kubeadm installed there would write (rendered.sh)."""

    kubeadm: Version
    cluster: Version
    """kubernetesVersion in kubeadm-config"""
    manifests: Version | None
    """version of the API server's image in its manifest; None if its tag is not a version"""
    differences: Mapping[str, tuple[Difference, ...]]
    """component → its differences; an empty tuple when there are none"""
    skipped: str = ""
    """why nothing was compared: a kubeadm of another version than the cluster's could not render the manifests"""
    hashes: Mapping[str, str] = field(default_factory=dict)
    """component → hash of the manifest that kubeadm would write: `sha256:…`"""
    earlier_etcd: str = ""
    """the etcd tag that kubeadm would use, if a newer one is running; kubeadm then leaves the manifest unchanged"""
    newer_patches: tuple[str, ...] = ()
    """components that have a kubeadm patch which is newer than their manifest"""
    digests: Mapping[str, str] = field(default_factory=dict)
    """`kube-apiserver/--v` → hash of its value in the manifest, for each setting that differs"""

    @property
    def same_minor(self) -> bool:
        """Whether kubeadm and the manifests have the same minor version. If not, kubeadm causes some differences."""
        return self.kubeadm.line == (self.manifests or self.cluster).line

    @property
    def comparable(self) -> bool:
        """Whether all versions are equal. If not, differences are expected, because an upgrade is under way."""
        return not self.skipped and self.kubeadm == self.cluster and self.manifests in {None, self.cluster}


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """A setting that kubeadm would write differently. Values that may be secrets are hidden."""

    what: str
    """`--audit-log-path` or `volume audit` in a manifest, `services/kube-dns/spec.trafficDistribution` in the API"""
    now: str | None
    """its current value; empty if it is hidden, None if the setting does not exist"""
    later: str | None
    """the value that kubeadm would write; empty and None mean the same as above"""
    by: str = ""
    """who set it, and when: `kubectl-edit, 2026-11-03`; empty if that is unknown, or if kubeadm set it"""
