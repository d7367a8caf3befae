"""What kubeadm reads from ConfigMaps before an upgrade: its own configuration, and those of its add-ons."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Literal

from kubectl_upgrade.model.cluster.etcd import EtcdPin
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.model.versions import Version

# component → its section of ClusterConfiguration
SECTIONS = {
    "kube-apiserver": "apiServer",
    "kube-controller-manager": "controllerManager",
    "kube-scheduler": "scheduler",
    "etcd": "etcd.local",
}
# Flag of kube-apiserver, kube-controller-manager and kube-scheduler that makes them emulate an earlier minor version
# (https://kep.k8s.io/4330)
EMULATED_VERSION = "emulated-version"
# 1.31 has the argument, but accepts only its own minor
# (https://github.com/kubernetes/kubernetes/blob/v1.31.14/staging/src/k8s.io/apiserver/pkg/util/version/version.go)
EMULATION_SINCE = Version(1, 32, 0)
# Neither the KEP nor Kubernetes' documentation sets a limit. GKE ends the same state after 7 days at most
# (https://docs.cloud.google.com/sdk/gcloud/reference/container/clusters/upgrade, --control-plane-soak-duration)
LONGEST_EMULATION = timedelta(days=7)
_KUBE = re.compile(r"(?:^|,)\s*(?:kube\s*=\s*)?(1\.[0-9]+)\s*(?:,|$)")


@dataclass(frozen=True, slots=True, kw_only=True)
class Emulation:
    """The annotation on kubeadm-config that says which run set the argument. All fields are empty without it."""

    short_run_id: str = ""
    line: str = ""
    """the emulated minor: `v1.36`"""
    since: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeadmConfig:
    """The fields of ClusterConfiguration that this tool needs, from the ConfigMap kube-system/kubeadm-config."""

    cluster_name: str
    kubernetes_version: Version
    control_plane_endpoint: str
    image_repository: str
    etcd: Literal["stacked", "external"]
    etcd_image_tag: str
    etcd_image_repository: str = "none"
    dns_image_repository: str = "none"
    dns_image_tag: str = "none"
    api_version: str = "kubeadm.k8s.io/v1beta4"
    """apiVersion of the ClusterConfiguration; empty when it is missing"""
    dns_disabled: bool = False
    proxy_disabled: bool = False
    """true when kubeadm does not manage that add-on"""
    etcd_pin: EtcdPin = field(default_factory=EtcdPin)
    """the run that set etcd_image_tag, if one did"""
    emulated: Mapping[str, str] = field(default_factory=dict)
    """component → minor that it emulates by its extraArgs: `v1.36`"""
    emulation: Emulation = field(default_factory=Emulation)
    """the run that set it, if one did"""
    why_not_emulating: str = ""
    """why this tool cannot set an emulated version there; empty when it can"""
    certificate_seconds: int = 365 * 86_400
    """certificateValidityPeriod: for how long kubeadm signs certificates, also when an upgrade renews them"""
    certificate_names: tuple[str, ...] = ()
    """apiServer.certSANs and the host of controlPlaneEndpoint, which every API server certificate must include"""
    etcd_data: str = "/var/lib/etcd"
    """etcd.local.dataDir"""
    needed_paths: tuple[str, ...] = ()
    """certificates for an external etcd, and host paths of volumes: components do not start without them"""
    given: tuple[ComponentFlags, ...] = ()
    """extraArgs of the components, and feature gates of kubeadm itself"""
    extra_parts: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """component → what extraEnvs and extraVolumes add to its manifest: `env TZ`, `volume audit`, `mount /var/log`"""


@dataclass(frozen=True, slots=True, kw_only=True)
class AddOns:
    """What kubeadm reads before it upgrades its add-ons. None means that the ConfigMap does not exist."""

    kube_proxy: Maybe[str | Broken | None]
    """config.conf of the ConfigMap kube-proxy"""
    kube_proxy_mode: str | None = None
    """`mode` in config.conf: empty for the default mode, and None when it cannot be read"""
    kube_proxy_server: str = ""
    """host:port of the API server in its kubeconfig.conf; empty when that cannot be read"""
    corefile: Maybe[Corefile | Broken | None]
    """Corefile of the ConfigMap coredns"""
    dns_images: Maybe[tuple[str, ...]]
    """image of the first container in each Deployment labelled k8s-app=kube-dns"""
    dns_creators: tuple[str, ...] = ()
    """the annotation `createdby` in their pod templates"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Corefile:
    """A Corefile as kubeadm parses it. CoreDNS accepts more."""

    plugins: tuple[CorefilePlugin, ...]
    closed: bool
    """the braces are balanced"""


@dataclass(frozen=True, slots=True, kw_only=True)
class CorefilePlugin:
    """A plugin in a server block of a Corefile."""

    name: str
    options: tuple[str, ...]
    """first word of each line in the plugin's own block"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Broken:
    """A ConfigMap that exists, but that kubeadm cannot read."""

    why: str


def emulated_value(line: str) -> str:
    """Value of the argument for a minor: `v1.36` gives `kube=1.36`."""
    return f"kube={line.removeprefix('v')}"


def emulated_line(value: str) -> str:
    """The minor version in the flag's value: `kube=1.36` and `1.36` give `v1.36`. Empty if it has none for `kube`."""
    match = _KUBE.search(value)
    return f"v{match[1]}" if match else ""


def behaves_as(version: Version, line: str) -> Version:
    """The version that the skew policy applies to: the emulated `line`, or the component's own if that is empty."""
    return min(version, Version.parse(f"{line}.0")) if line else version
