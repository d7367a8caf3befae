"""What the user may choose when planning.

A command reads its options before it asks the API server, so this module loads nothing of the planner.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal

from kubectl_upgrade.decisions.wait_limit import DRAIN_CAP_SECONDS, DRAIN_SECONDS
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.model.versions import Version

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Waiver
    from kubectl_upgrade.steps.maintenance.operating_system import Take
    from kubectl_upgrade.steps.maintenance.reboot import When

MAX_UNAVAILABLE = "10%"


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """Workers to upgrade. Each item is a node's name, or a label selector such as `tier=web,!gpu`."""

    select: tuple[str, ...] = ()
    """upgrade only workers that match one of these; all workers when empty"""
    exclude: tuple[str, ...] = ()
    """leave out workers that match one of these"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolOptions:
    """How the workers of each pool are upgraded: canary nodes first, then the others."""

    canary: int = 0
    """how many nodes of each pool are upgraded first, one at a time"""
    soak_seconds: int | None = None
    """how long to watch the cluster after the canary"""
    pause: bool = False
    """stop after the canary until somebody runs `apply` again"""
    max_failures: int = 0
    on_drain_timeout: Literal["stop", "skip-node"] = "stop"
    drain_limit_seconds: int | None = None
    window: Window | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolLimits:
    """What replaces the plan's options of the same names for one pool."""

    max_unavailable: str = MAX_UNAVAILABLE
    drain: bool = True
    drain_seconds: int | None = None
    pool_options: PoolOptions = field(default_factory=PoolOptions)


@dataclass(frozen=True, slots=True, kw_only=True)
class LabelPool:
    """Workers that the user has grouped by their labels."""

    name: str
    selector: str = ""
    """empty: the workers that match no other pool"""
    optional: bool = False
    """whether the selector may match no worker"""
    limits: PoolLimits = field(default_factory=PoolLimits)
    source: str = ""
    """where the pool is defined, for messages: `upgrade.yaml:12:3`"""


def drain_cap_seconds(typed: int | None, window: Window | None) -> int:
    """The longest that a drain may wait, including the time by which pods can extend its default timeout.

    `typed`: the user's fixed timeout, if any. The extension leaves half of a maintenance window for the other steps.
    """
    return typed or (
        max(DRAIN_SECONDS, min(DRAIN_CAP_SECONDS, int(window.seconds) // 2)) if window else DRAIN_CAP_SECONDS
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Maintenance:
    """What is done to the operating system of each node, in its first drain."""

    updates: Take | None = None
    """None: install none"""
    reboot: When | Literal["never"] = "needed"
    containerd: ContainerdRelease | None = None

    @property
    def reboots(self) -> bool:
        return self.reboot != "never"


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """What the user may choose when planning."""

    waivers: tuple[Waiver, ...] = ()
    """without their kubeadmErrors, which the planner adds"""
    max_unavailable: str = MAX_UNAVAILABLE
    drain: bool = True
    """False: upgrade kubelets under running pods, which needs the waiver `drain`"""
    drain_seconds: int | None = None
    """a fixed timeout; None for the default, which pods can extend"""
    surge: bool = False
    """start a replacement before the only pod of a Deployment stops"""
    surged: tuple[str, ...] = ()
    """the Deployments for which that is possible; planning fills this in"""
    drained_for_pods: frozenset[str] = frozenset()
    """the nodes on which a restart of the kubelet would fail pods; planning fills this in"""
    pool_options: PoolOptions = field(default_factory=PoolOptions)
    selection: Selection = field(default_factory=Selection)
    label_pools: tuple[LabelPool, ...] = ()
    """in the order of their upgrade"""
    kubelet_via_endpoint: bool = True
    """let kubelets of control planes use the cluster's endpoint while kubeadm runs, if that is possible"""
    one_restart: bool = True
    """replace each control plane together with its kubelet, where that is safe"""
    trial: bool = True
    """start the new components on a copy of each control plane's data first"""
    may_lose: tuple[str, ...] = ()
    """workloads and namespaces whose local data the run may destroy"""
    may_lose_kinds: tuple[str, ...] = ()
    """kinds of objects that a rollback may lose"""
    two_step: bool = False
    """let new control planes emulate the previous minor, until the operator completes the upgrade"""
    availability_probe: bool = True
    hooks: Mapping[str, str] | None = None
    """name of each hook to run → hash of its file; None: all that the operator has"""
    maintenance: Maintenance | None = None
    same_version: bool = False
    """leave Kubernetes at its version, and only maintain the nodes"""
    reconfigure: bool = False
    """with `same_version`: roll out the current kubeadm-config and kubelet-config"""
    renew_certificates: bool = False
    """with `same_version`: renew all certificates that kubeadm manages"""
    via: tuple[Version, ...] = ()
    """releases at which to stop before the target: at least one of each minor in between"""

    @property
    def renews(self) -> bool:
        """Does kubeadm regenerate files without an upgrade?"""
        return self.reconfigure or self.renew_certificates

    @property
    def skips_drains(self) -> bool:
        """Has the user turned drains off, for the whole plan or for a pool?"""
        return not (self.drain and all(pool.limits.drain for pool in self.label_pools))

    @property
    def containerd(self) -> ContainerdRelease | None:
        """The containerd that the plan installs, if any."""
        return self.maintenance.containerd if self.maintenance else None

    @property
    def waived(self) -> frozenset[str]:
        """Names of the checks that the user waives."""
        return frozenset(waiver.check for waiver in self.waivers)
