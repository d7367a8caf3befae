"""The configuration that a node's kubelet reads, and where each setting comes from."""

from collections.abc import Mapping
from dataclasses import dataclass, field

KUBEADM_CONFIG_FILE = "/var/lib/kubelet/config.yaml"
CONFIG_MAP = "the ConfigMap kubelet-config"
PULL_POLICY, PULL_ALLOWLIST = "imagePullCredentialsVerificationPolicy", "preloadedImagesVerificationAllowlist"


@dataclass(frozen=True, slots=True)
class Setting:
    """The value of a KubeletConfiguration field, and the file or ConfigMap that sets it."""

    value: str
    """`false`, `110`, `static`; empty for the kubelet's default"""
    source: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ManagerState:
    """The state file of the kubelet's CPU manager or memory manager."""

    resource: str
    """`cpu` or `memory`"""
    policy: str
    file: str


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletConfig:
    """What a node's kubelet reads when it starts (kubelet-config.sh).

    Only top-level fields whose value is a boolean, a number or a single word are kept: others may hold a secret. The
    exception is PULL_ALLOWLIST, whose entries are separated by spaces.
    """

    path: str = KUBEADM_CONFIG_FILE
    """its --config"""
    from_kubeadm: bool = True
    """this is the file that kubeadm regenerates from the ConfigMap kubelet-config and the node's patches"""
    values: Mapping[str, str] = field(default_factory=dict)
    """the fields of that file"""
    patches: Mapping[str, Setting] = field(default_factory=dict)
    """the fields that kubeadm's patches on the node set or remove"""
    overrides: Mapping[str, Setting] = field(default_factory=dict)
    """the fields that drop-ins (--config-dir) and flags override"""
    hostname_override: str = ""
    managers: tuple[ManagerState, ...] = ()

    def setting(self, name: str, in_config_map: str = "", *, regenerated: bool) -> Setting:
        """The setting with which the kubelet starts next. `regenerated`: kubeadm writes its config.yaml before that."""
        if name in self.overrides:
            return self.overrides[name]
        if regenerated and self.from_kubeadm:
            return self.patches.get(name, Setting(in_config_map, CONFIG_MAP))
        return Setting(self.values.get(name, ""), self.path)
