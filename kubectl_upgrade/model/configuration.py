"""How Kubernetes components are configured on a node, and where that differs from what kubeadm would write."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TypeAlias

from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.model.versions import Version

# place of a setting in a ConfigMap, such as `apiServer.extraArgs.v` → its value
Settings: TypeAlias = Mapping[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class ComponentFlags:
    """Names of flags, gates and plugins that one place sets for a component. Values may be secret: none is kept."""

    component: str
    """kubelet, kube-apiserver, kube-controller-manager, kube-scheduler, kube-proxy, etcd; kubeadm for its own gates"""
    place: str
    """a file on the node, or a ConfigMap in kube-system and the field in it"""
    flags: tuple[str, ...] = ()
    """without dashes, each once"""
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
    switched = [*gates, *_entries(named, ("feature-gates",))]
    return ComponentFlags(
        component=component,
        place=place,
        flags=_each_once(name for name, _ in named),
        gates=_each_once(map(_name, switched)),
        off=_each_once(_name(setting) for setting in switched if setting.partition("=")[2].strip().lower() == "false"),
        plugins=_each_once(_entries(named, ("enable-admission-plugins", "disable-admission-plugins"))),
    )


def settings(gates: Mapping[str, object]) -> list[str]:
    """Write the field featureGates as --feature-gates does: `A=false`."""
    return [f"{gate}={value}" for gate, value in gates.items()]


def _entries(named: list[tuple[str, str]], flags: tuple[str, ...]) -> list[str]:
    """Split the values of these flags at commas: `A=true,B=false` gives `A=true` and `B=false`."""
    found = [entry.strip() for name, value in named if name in flags for entry in value.split(",")]
    return [entry for entry in found if _name(entry)]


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
    """what kubeadm would change in config.yaml to no effect, because the kubelet reads another file"""
    shrinking: tuple[str, ...] = ()
    """fields among these differences after whose change the node may hold fewer pods: `maxPods`"""
    changed: float = 0
    """when config.yaml was last written, in seconds since 1970"""
    runtime: str
    """address of the container runtime's socket; empty when the kubelet's configuration has none"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfiguredPaths:
    """Paths on a control plane that differ from kubeadm-config, or do not exist (configured-paths.sh)."""

    etcd_data: str
    """etcd's data folder if it is not the one in kubeadm-config; else empty"""
    missing: tuple[str, ...]
    """files and folders that components need, but that do not exist on this node"""
    endpoint: str = ""
    """what controlPlaneEndpoint answers: `ok`, or an error; empty where admin.conf names the same"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rendered:
    """A control plane's manifests, compared with what the kubeadm installed there would write (rendered.sh)."""

    kubeadm: Version
    cluster: Version
    """kubernetesVersion in kubeadm-config"""
    manifests: Version | None
    """version of the API server's image in its manifest; None when its tag is no version"""
    differences: Mapping[str, tuple[Difference, ...]]
    """component → its differences; an empty tuple when there are none"""
    skipped: str = ""
    """why nothing was compared: a kubeadm of another version than the cluster's could not render the manifests"""
    hashes: Mapping[str, str] = field(default_factory=dict)
    """component → hash of the manifest that kubeadm would write: `sha256:…`"""
    earlier_etcd: str = ""
    """image tag that kubeadm would give etcd, if a later one runs; kubeadm then leaves the whole manifest as it is"""
    newer_patches: tuple[str, ...] = ()
    """components that have a kubeadm patch which is newer than their manifest"""
    digests: Mapping[str, str] = field(default_factory=dict)
    """`kube-apiserver/--v` → hash of its value in the manifest, for each setting that differs"""

    @property
    def same_minor(self) -> bool:
        """Is kubeadm of the minor that wrote the manifests? Otherwise some differences are kubeadm's own changes."""
        return self.kubeadm.line == (self.manifests or self.cluster).line

    @property
    def comparable(self) -> bool:
        """Are all versions the same? Otherwise differences are normal: an upgrade makes them."""
        return not self.skipped and self.kubeadm == self.cluster and self.manifests in {None, self.cluster}


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """A setting that kubeadm would write in another way. Values that may be secrets are left out."""

    what: str
    """`--audit-log-path` or `volume audit` in a manifest, `services/kube-dns/spec.trafficDistribution` in the API"""
    now: str | None
    """its value; empty when it is left out, None when there is no such setting"""
    later: str | None
    """the value that kubeadm would write; empty and None mean the same as above"""
    by: str = ""
    """who has set it, and when: `kubectl-edit, 2026-11-03`; empty when nobody knows, or kubeadm itself did"""
