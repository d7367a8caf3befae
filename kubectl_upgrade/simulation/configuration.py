"""kubeadm's ClusterConfiguration, and the images that it leads to."""

from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.documents.guarded_yaml import only_document
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, SECTIONS, emulated_line
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.releases import release
from kubectl_upgrade.world import Json

REGISTRY = "registry.k8s.io"


@dataclass(slots=True, kw_only=True)
class Configuration:
    """Some fields of ClusterConfiguration, kubelet-config and kube-proxy's configuration; `none`: not pinned."""

    name: str
    version: Version
    endpoint: str = "192.0.2.1:6443"
    repository: str = REGISTRY
    etcd: Literal["stacked", "external"] = "stacked"
    etcd_tag: str = "none"
    etcd_repository: str = "none"
    dns_repository: str = "none"
    dns_tag: str = "none"
    dns_disabled: bool = False
    proxy_disabled: bool = False
    fail_cgroup_v1: bool = True
    extra_args: dict[str, dict[str, str]] = field(default_factory=dict)
    """component → flag without dashes → value"""
    cert_sans: list[str] = field(default_factory=list)
    kubelet_gates: list[str] = field(default_factory=list)
    proxy_gates: list[str] = field(default_factory=list)

    def emulated(self, component: str) -> str:
        """The minor that kubeadm-config tells a component to emulate: `v1.36`; empty: its own."""
        return emulated_line(self.extra_args.get(component, {}).get(EMULATED_VERSION, ""))

    def component_image(self, component: str, version: Version) -> str:
        """The image that kubeadm of this version gives a static pod."""
        if component != "etcd":
            return f"{self.repository}/{component}:{version}"
        tag = release(version).etcd if self.etcd_tag == "none" else self.etcd_tag
        return f"{self._unless_pinned(self.etcd_repository)}/etcd:{tag}"

    def coredns_image(self, version: Version) -> str:
        """The CoreDNS image that this version of kubeadm uses.

        In the project's own registry it is one path level deeper (cmd/kubeadm/app/images/images.go, GetDNSImage).
        """
        repository = self._unless_pinned(self.dns_repository)
        subpath = "/coredns" if repository == REGISTRY else ""
        return f"{repository}{subpath}/coredns:{release(version).coredns if self.dns_tag == 'none' else self.dns_tag}"

    def take_arguments(self, config: Json) -> None:
        """Read the extraArgs of all components from a ClusterConfiguration."""
        for component, path in SECTIONS.items():
            section = config
            for key in path.split("."):
                section = section.get(key) or {}
            arguments = section.get("extraArgs") or []
            self.extra_args.pop(component, None)
            if arguments:
                self.extra_args[component] = {argument["name"]: argument["value"] for argument in arguments}

    def take_gates(self, config_map: Json) -> None:
        """Read the feature gates from kubelet-config or kube-proxy's ConfigMap, after a client has changed it."""
        name, data = config_map["metadata"]["name"], config_map.get("data") or {}
        if name == "kubelet-config":
            self.kubelet_gates = _gates(data.get("kubelet", ""))
        elif name == "kube-proxy":
            self.proxy_gates = _gates(data.get("config.conf", ""))

    def text(self) -> str:
        """The YAML text that kubeadm keeps in the ConfigMap kubeadm-config."""
        lines = [
            *self._section("apiServer", "kube-apiserver"),
            "apiVersion: kubeadm.k8s.io/v1beta4",
            "caCertificateValidityPeriod: 87600h0m0s",
            "certificateValidityPeriod: 8760h0m0s",
            "certificatesDir: /etc/kubernetes/pki",
            f"clusterName: {self.name}",
            f'controlPlaneEndpoint: "{self.endpoint}"',
            *self._section("controllerManager", "kube-controller-manager"),
            *_image("dns", self.dns_repository, self.dns_tag, disabled=self.dns_disabled),
            "encryptionAlgorithm: RSA-2048",
            "etcd:",
        ]
        if self.etcd == "external":
            lines += ["  external:", "    endpoints:", "    - https://192.0.2.5:2379"]
        else:
            lines += ["  local:", "    dataDir: /var/lib/etcd"]
            lines += [f"  {line}" for line in self._section("", "etcd")[1:]]
            lines += [f"  {line}" for line in _image("", self.etcd_repository, self.etcd_tag)[1:]]
        lines += [
            f"imageRepository: {self.repository}",
            "kind: ClusterConfiguration",
            f"kubernetesVersion: {self.version}",
            "networking:",
            "  dnsDomain: cluster.local",
            "  serviceSubnet: 10.96.0.0/12",
            "proxy: {disabled: true}" if self.proxy_disabled else "proxy: {}",
            *self._section("scheduler", "kube-scheduler"),
        ]
        return "\n".join(lines) + "\n"

    def _section(self, name: str, component: str) -> list[str]:
        """The mapping `name` with a component's extraArgs."""
        arguments = self.extra_args.get(component, {})
        lines = [line for flag, value in arguments.items() for line in (f"  - name: {flag}", f'    value: "{value}"')]
        lines = ["  extraArgs:", *lines] if lines else []
        if component == "kube-apiserver" and self.cert_sans:
            lines = ["  certSANs:", *(f"  - {alternative}" for alternative in self.cert_sans), *lines]
        return [f"{name}:", *lines] if lines else [f"{name}: {{}}"]

    def _unless_pinned(self, repository: str) -> str:
        return self.repository if repository == "none" else repository


def _image(name: str, repository: str, tag: str, *, disabled: bool = False) -> list[str]:
    """The mapping `name` with the pinned fields of an image."""
    pins = {"imageRepository": repository, "imageTag": tag}
    lines = [f'  {key}: "{value}"' for key, value in pins.items() if value != "none"]
    if disabled:
        lines.append("  disabled: true")
    return [f"{name}:", *lines] if lines else [f"{name}: {{}}"]


def _gates(text: str) -> list[str]:
    """The feature gates of a component's configuration. The API server stores any text, also one that is not YAML."""
    try:
        configuration = only_document(text)
    except ValueError:
        return []
    return list(configuration.get("featureGates") or ()) if isinstance(configuration, dict) else []
